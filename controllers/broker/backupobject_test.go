package broker

import (
	"fmt"
	"slices"
	"testing"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

func TestBackupsGoWithTheirData(t *testing.T) {
	b := &v1.MessageBroker{Spec: v1.MessageBrokerSpec{Backup: &v1.BackupSchedule{S3: v1.S3{Bucket: "backups"}}}}
	name := func(day int, data string) string {
		return fmt.Sprintf("turnstone-202601%02dT030000.000Z-%s.tar.zst", day, data)
	}
	of := func(job string, r resource.JobResult) v1.Backup {
		o, err := resource.ScheduledBackup(b, job, r)
		if err != nil {
			t.Fatal(err)
		}
		return *o
	}
	for oldest, want := range map[string][]string{
		"":             {"2"},      // an older image
		name(8, "now"): {"2", "3"}, // the operator has missed some Jobs
	} {
		newest := of("9", resource.JobResult{Name: name(9, "now"), Oldest: oldest})
		all := []v1.Backup{
			of("lost volume", resource.JobResult{Name: name(1, "lost")}), of("pinned", resource.JobResult{Name: name(1, "now"), Pinned: true}),
			of("2", resource.JobResult{Name: name(2, "now")}), of("3", resource.JobResult{Name: name(3, "now")}), newest, {},
		}
		var got []string
		const keep = 2
		for _, o := range trimmedBy(&newest, all, keep) {
			got = append(got, o.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("with the oldest backup %q, Backups %v go, not %v", oldest, got, want)
		}
	}
}
