package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/backup"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/s3"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/manage"
)

// archived is the result of a backup or a restore, as --result writes it.
type archived struct {
	Name  string    `json:"name"`
	Bytes int64     `json:"bytes"` // of the archive
	Time  time.Time `json:"time"`  // of the backup
	// Warning is what is wrong with a backup that succeeded.
	Warning string `json:"warning,omitempty"`
	// Oldest is the oldest backup of the same data that --keep has counted and left.
	Oldest string `json:"oldest,omitempty"`
	// Pinned means that --keep leaves the backup alone.
	Pinned bool `json:"pinned,omitempty"`
	// Earlier is the newest backup in the bucket from before --began.
	Earlier string `json:"earlier,omitempty"`
	// Began repeats --began. Without it, an empty Earlier says nothing.
	Began time.Time `json:"began,omitzero"`
	// Owner is the broker that made a restored backup, if that is known. Held means that the restore holds links and rules.
	Owner string `json:"owner,omitempty"`
	Held  bool   `json:"held,omitempty"`
}

// mayLack returns the warning for a backup of a member that was behind its cluster for a reason; none without one.
func mayLack(behind string) string {
	if behind == "" {
		return ""
	}
	return "the backup may lack what other members had confirmed, because " + behind
}

// addWarning adds a warning, which may be empty.
func (a *archived) addWarning(text string) {
	if a.Warning != "" && text != "" {
		a.Warning += "; "
	}
	a.Warning += text
}

// warn prints the warning, if there is one.
func (a archived) warn(stderr io.Writer) {
	if a.Warning != "" {
		fmt.Fprintln(stderr, "warning:", a.Warning)
	}
}

// resultFlag adds --result.
func resultFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "result", "", "write the result to `FILE`, as a line of JSON")
}

// writeResult writes the file of --result, if there is one, and passes the error on.
func writeResult(file string, done archived, failed error) error {
	if file == "" {
		return failed
	}
	var content any = done
	if failed != nil {
		content = struct {
			Error string `json:"error"`
		}{failed.Error()}
	}
	b, err := json.Marshal(content)
	if err == nil {
		const readable = 0o644
		err = os.WriteFile(file, append(b, '\n'), readable)
	}
	if err != nil {
		err = fmt.Errorf("--result: %w", err)
	}
	return errors.Join(failed, err)
}

// backupOptions are the flags of the command backup.
type backupOptions struct {
	running
	keep       int
	wait       time.Duration
	stale      bool
	recipients recipientFlags
	lineage
}

func backupCommand(stdout, stderr io.Writer) *cobra.Command {
	var o backupOptions
	var result string
	cmd := &cobra.Command{
		Use: "backup DESTINATION", Short: "Back up the data of a running broker", Args: cobra.ExactArgs(1),
		Long: "Back up the data of a running broker. Everything that was confirmed before is in the backup.\n" +
			"Only a backup that is encrypted with --recipient has the broker's encryption key and generated certificates.\n" +
			"A backup of damaged data is saved too, but replaces and deletes no other one, and the exit code is 4.\n" +
			"DESTINATION is a file, - for standard output, or s3://BUCKET/PREFIX. In a bucket the backup gets a name with its time.\n" + s3Help,
		Example: "  turnstone backup broker.tar.zst\n  turnstone backup s3://backups/prod --keep 7 --recipients-file recipients.txt",
		RunE: func(_ *cobra.Command, args []string) error {
			ctx, stop := signalled()
			defer stop()
			done, err := o.backup(ctx, args[0], stdout, stderr)
			if err != nil && ctx.Err() != nil {
				err = errors.New("the backup was interrupted")
			}
			if err = writeResult(result, done, err); err != nil {
				return err
			}
			done.warn(stderr)
			_, err = fmt.Fprintf(stderr, "%s has the backup: %d bytes\n", done.Name, done.Bytes)
			return err
		},
	}
	o.target.AddFlags(cmd)
	cmd.Flags().IntVar(&o.keep, "keep", 0, "delete all backups of the same data under PREFIX but the newest `N` (default: keep all)")
	cmd.Flags().DurationVar(&o.wait, "wait", 0, "try again for `DURATION` while the broker is unreachable or unavailable, such as 1m")
	cmd.Flags().BoolVar(&o.stale, "stale", false, "accept the data of a member that cannot catch up with its cluster, such as without a quorum")
	o.recipients.add(cmd)
	o.addFlags(cmd)
	resultFlag(cmd, &result)
	cmd.AddCommand(listBackups(stdout), deleteBackup(), keygenCommand(stdout))
	return cmd
}

// s3Help is the help text about buckets.
const s3Help = "Access to the bucket comes from AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN, AWS_REGION, AWS_ENDPOINT_URL and AWS_CA_BUNDLE.\n" +
	"Without keys, it comes from AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, or from AWS_CONTAINER_CREDENTIALS_FULL_URI."

// backup takes a backup and brings it to its destination.
func (o *backupOptions) backup(ctx context.Context, destination string, stdout, stderr io.Writer) (archived, error) {
	var place *s3.Place
	recipients, err := o.recipients.parse()
	if err != nil {
		return archived{}, err
	}
	switch inBucket := strings.HasPrefix(destination, s3.Scheme); {
	case o.keep < 0, o.keep > 0 && !inBucket:
		return archived{}, manage.Usagef("--keep %d: want a number of backups to keep in a bucket", o.keep)
	case inBucket:
		if place, err = s3.Open(destination, os.Getenv); err != nil {
			return archived{}, manage.Usage(err)
		}
	}
	if err := o.inspect(ctx, place); err != nil {
		return archived{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the request, which Close cannot do beside a read that has stalled
	c, err := o.client()
	if err != nil {
		return archived{}, err
	}
	defer c.Close()
	how := client.BackupOptions{Stale: o.stale, Keys: len(recipients) > 0}
	if place != nil {
		how.Pause = uploadPause
	}
	from, began, err := o.request(ctx, c, how, stderr)
	done := archived{Name: destination, Time: began.UTC()}
	if err != nil {
		return done, fmt.Errorf("backup: %w", err)
	}
	done.addWarning(mayLack(from.Behind))
	done.addWarning(secretsWarning(from, how.Keys))
	archive, err := newOutgoing(watchReader(ctx, "the broker", from), recipients)
	if err != nil {
		return done, err
	}
	switch {
	case place != nil:
		done, err = o.upload(ctx, place, done, from, archive)
	case destination == "-":
		done.Name = "standard output"
		done.Bytes, err = io.Copy(watchedWriter{ctx, stdout}, archive)
	default:
		done.Name, done.Bytes, err = saveBackup(ctx, destination, archive)
	}
	if err == nil && archive.Damage() != "" {
		err = &manage.ExitError{Code: exitDamaged, Err: fmt.Errorf("%s has a backup of damaged data, and no earlier backup was deleted or replaced: %s; "+
			"the broker tries to repair its files: back up again in a minute; if the damage stays, the broker's log says what to do", done.Name, archive.Damage())}
	}
	return done, err
}

// uploadPause is how long the broker waits while a part goes to a bucket. The upload itself ends sooner if it stalls.
const uploadPause = time.Hour

// retryInterval is the time between two requests for a backup.
const retryInterval = time.Second

// request asks for a backup, again and again while --wait allows it. It also returns the time of the last request.
func (o *backupOptions) request(ctx context.Context, c *client.Client, how client.BackupOptions, stderr io.Writer) (*client.Backup, time.Time, error) {
	for deadline := time.Now().Add(o.wait); ; {
		began := time.Now()
		from, err := unlessStalled(ctx, "the broker", func() (*client.Backup, error) { return c.BackupWith(ctx, how) })
		if !temporary(err) || !time.Now().Before(deadline) {
			return from, began, err
		}
		fmt.Fprintf(stderr, "waiting for the broker: %v\n", err)
		if !syncs.Sleep(retryInterval, ctx.Done()) {
			return nil, began, ctx.Err()
		}
	}
}

// temporary reports whether a request failed because the broker is unreachable or unavailable.
func temporary(err error) bool {
	if refusal, ok := errors.AsType[*client.Error](err); ok {
		return refusal.Status == http.StatusServiceUnavailable
	}
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

// upload stores a backup in a bucket, and then deletes those of the same data that are too many.
func (o *backupOptions) upload(ctx context.Context, place *s3.Place, done archived, b *client.Backup, archive outgoing) (archived, error) {
	done.Earlier, done.Began = o.earlier(b.Incarnation), o.beganAt
	as := s3.Object{Name: backup.NameAt(done.Time, b.Incarnation) + archive.suffix, Owner: o.owner, Pinned: o.pin, Unrelated: done.Earlier != ""}
	stored, err := place.Put(ctx, as, archive, backup.MaxSize(b.Bytes))
	if err != nil {
		return done, err
	}
	done.Name, done.Bytes = stored.Name, stored.Bytes
	done.Pinned = stored.Pinned
	if stored.Unrelated {
		done.addWarning("the data began empty although " + place.String() + " had backups, so a restore of the newest backup takes " + done.Earlier +
			": restore that one, or delete the earlier backups, or use another prefix")
	}
	if o.keep == 0 || archive.Damage() != "" {
		return done, nil
	}
	if b.Behind != "" { // an earlier backup of another member may have more
		done.addWarning("no backup was deleted")
		return done, nil
	}
	if err := place.Trim(ctx, b.Incarnation, o.keep); err != nil {
		return done, err
	}
	all, err := place.List(ctx)
	if i := slices.IndexFunc(all, func(o s3.Object) bool { return !o.Damaged && !o.Pinned && backup.IsOf(o.Name, b.Incarnation) }); i >= 0 {
		done.Oldest = all[i].Name
	}
	if n := len(all); n > 0 && !all[n-1].Damaged && all[n-1].Name > stored.Name {
		done.addWarning(all[n-1].Name + " has a later time, so a restore of the newest backup takes that one: check the clocks, and delete it")
	}
	return done, err
}

// saveBackup writes a file, which has its name only when it is whole and durable. Anything but a regular file is written in
// place. A backup of damaged data gets another name, so that it replaces no good one.
func saveBackup(ctx context.Context, name string, from outgoing) (saved string, n int64, err error) {
	part, flags := name+".part", os.O_WRONLY|os.O_CREATE|os.O_TRUNC
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		part, flags = name, os.O_WRONLY
	}
	const private = 0o600 // password hashes are in it
	f, err := os.OpenFile(part, flags, private)
	if err != nil {
		return name, 0, err
	}
	n, err = io.Copy(watchedWriter{ctx, f}, from)
	if part == name {
		return name, n, errors.Join(err, f.Close())
	}
	if from.Damage() != "" {
		name += ".damaged"
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(part, name)
	}
	if err != nil {
		return name, n, errors.Join(err, os.Remove(part))
	}
	return name, n, vfs.OS.SyncDir(filepath.Dir(name))
}
