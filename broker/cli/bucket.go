package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/backup"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/s3"
	"github.com/turnstone-mq/turnstone/internal/manage"
)

// The variables that stand for the flags of a lineage. The operator uses them, because older programs ignore a variable and refuse a flag.
const (
	variableOwner = "TURNSTONE_BACKUP_OWNER"
	variableBegan = "TURNSTONE_BACKUP_BEGAN"
	variablePin   = "TURNSTONE_BACKUP_PIN"
)

// A lineage relates a new backup to the backups that a bucket has.
type lineage struct {
	owner string
	began string
	pin   bool

	// Set by inspect.
	beganAt time.Time
	present []s3.Object
}

func (l *lineage) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&l.owner, "owner", os.Getenv(variableOwner),
		"record `NAME` as the owner of the backup, and refuse a PREFIX whose newest backup has another owner ("+variableOwner+")")
	cmd.Flags().BoolVar(&l.pin, "pin", os.Getenv(variablePin) == "true", "keep the backup from being counted or deleted by --keep ("+variablePin+"=true)")
	l.addBegan(cmd)
}

func (l *lineage) addBegan(cmd *cobra.Command) {
	cmd.Flags().StringVar(&l.began, "began", os.Getenv(variableBegan),
		"the `TIME` at which the broker's data began empty; a restore prefers the backups from before ("+variableBegan+")")
}

func (l *lineage) parse() (err error) {
	if l.owner != "" && !s3.IsOwner(l.owner) {
		return badOwner(l.owner)
	}
	if l.began == "" {
		return nil
	}
	if l.beganAt, err = time.Parse(time.RFC3339, l.began); err != nil {
		return manage.Usagef("--began %q: want a time such as 2026-01-02T03:00:00Z", l.began)
	}
	return nil
}

func badOwner(owner string) error {
	return manage.Usagef("--owner %q: want NAME or NAMESPACE/NAME, of letters, digits and _.-", owner)
}

// inspect reads which backups a place has, and refuses the place of another owner. The place is nil for a file.
func (l *lineage) inspect(ctx context.Context, place *s3.Place) (err error) {
	if place == nil && (l.owner != "" || l.began != "" || l.pin) {
		return manage.Usagef("--owner, --began and --pin are for backups in a bucket: leave them out, or name s3://BUCKET/PREFIX")
	}
	if err := l.parse(); err != nil || l.owner == "" && l.began == "" {
		return err
	}
	if l.present, err = place.List(ctx); err != nil || l.owner == "" || len(l.present) == 0 {
		return err
	}
	owner, err := place.OwnerOf(ctx, l.present[len(l.present)-1].Name)
	if owner != "" && owner != l.owner {
		return fmt.Errorf("%s has the backups of %s: give %s a prefix of its own", place, owner, l.owner)
	}
	return err
}

// earlier returns the newest backup from before the data with an incarnation began empty. There is none if a restore prefers that data
// already. An unknown incarnation is empty.
func (l *lineage) earlier(incarnation string) (name string) {
	isPreferred := func(o s3.Object) bool {
		return !o.Unrelated && incarnation != "" && backup.DataOf(o.Name) != "" && backup.IsOf(o.Name, incarnation)
	}
	if slices.ContainsFunc(l.present, isPreferred) {
		return ""
	}
	var fallback string
	for _, o := range l.present {
		switch {
		case !backup.TimeOf(o.Name).Before(l.beganAt):
		case o.Damaged || o.Unrelated:
			fallback = o.Name
		default:
			name = o.Name
		}
	}
	return cmp.Or(name, fallback)
}

func listBackups(stdout io.Writer) *cobra.Command {
	var l lineage
	var result string
	cmd := &cobra.Command{
		Use: "list s3://BUCKET/PREFIX", Short: "List the backups in a bucket, the oldest first", Args: cobra.ExactArgs(1),
		Long:    "List the backups in a bucket, the oldest first.\n" + s3Help,
		Example: "  turnstone backup list s3://backups/prod",
		RunE: func(_ *cobra.Command, args []string) error {
			err := l.list(args[0], stdout)
			return writeResult(result, archived{Earlier: l.earlier(""), Began: l.beganAt}, err)
		},
	}
	l.addBegan(cmd)
	resultFlag(cmd, &result)
	return cmd
}

func (l *lineage) list(address string, stdout io.Writer) error {
	if err := l.parse(); err != nil {
		return err
	}
	place, err := s3.Open(address, os.Getenv)
	if err != nil {
		return manage.Usage(err)
	}
	ctx, stop := signalled()
	defer stop()
	if l.present, err = place.List(ctx); err != nil {
		return err
	}
	for _, o := range l.present {
		line := fmt.Sprintf("%s\t%d", o.Name, o.Bytes)
		for _, mark := range o.Marks() {
			line += "\t" + mark
		}
		if _, err := fmt.Fprintln(stdout, line); err != nil {
			return err
		}
	}
	return nil
}

func deleteBackup() *cobra.Command {
	var result string
	cmd := &cobra.Command{
		Use: "delete s3://BUCKET/PREFIX/NAME", Short: "Delete a backup in a bucket, with its marks", Args: cobra.ExactArgs(1),
		Long: "Delete a backup in a bucket, with its marks.\n" + s3Help,
		RunE: func(_ *cobra.Command, args []string) error {
			place, err := s3.Open(args[0], os.Getenv)
			if err != nil {
				return writeResult(result, archived{}, manage.Usage(err))
			}
			ctx, stop := signalled()
			defer stop()
			return writeResult(result, archived{Name: args[0]}, place.Delete(ctx))
		},
	}
	resultFlag(cmd, &result)
	return cmd
}
