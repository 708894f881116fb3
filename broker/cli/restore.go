package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/backup"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/s3"
	"github.com/turnstone-mq/turnstone/broker/server"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/manage"
)

// restoreOptions are the flags of the command restore.
type restoreOptions struct {
	dir        string
	result     string
	verify     bool
	identities []string

	ifEmpty     bool
	ifAvailable bool
	holdLinks   bool
	owner       string
}

func restoreCommand(stdout, stderr io.Writer) *cobra.Command {
	var o restoreOptions
	cmd := &cobra.Command{
		Use: "restore SOURCE", Short: "Restore a backup into an empty data directory", Args: cobra.ExactArgs(1),
		Long: "Restore a backup into an empty data directory. SOURCE is a file, - for standard input,\n" +
			"s3://BUCKET/PREFIX/NAME, or s3://BUCKET/PREFIX for the newest backup there.\n" + s3Help + "\n" +
			"A directory already restored from SOURCE is left unchanged. An interrupted restore starts over.\n" +
			"The backup of a member becomes the only member of a new cluster. With TURNSTONE_FOUNDER, only the founder restores anything.",
		Example: "  turnstone restore broker.tar.zst --data /var/lib/turnstone\n" +
			"  turnstone restore s3://backups/prod --identity backup.key --data /var/lib/turnstone\n" +
			"  turnstone restore broker.tar.zst --verify --data /var/tmp",
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop := signalled()
			defer stop()
			if o.verify {
				o.dir = cmp.Or(o.dir, os.TempDir())
			}
			o.dir = cmp.Or(o.dir, config.DefaultHere().DataDir)
			done, said, err := o.restore(ctx, args[0], cmd.InOrStdin(), stderr)
			if err = writeResult(o.result, done, err); err != nil {
				return err
			}
			done.warn(stderr)
			_, err = fmt.Fprintln(stdout, said)
			return err
		},
	}
	cmd.Flags().StringVar(&o.dir, "data", "", "data `DIR` (same default as serve)")
	cmd.Flags().BoolVar(&o.verify, "verify", false, "restore into a temporary directory under --data, read all data, print a summary, and remove the directory")
	cmd.Flags().StringArrayVar(&o.identities, "identity", nil, "`FILE` with the private key of an encrypted backup; can be repeated")
	cmd.Flags().BoolVar(&o.ifEmpty, "if-empty", false, "do nothing if the directory has data")
	cmd.Flags().BoolVar(&o.ifAvailable, "if-available", false, "as --if-empty, and also do nothing if the store confirms that s3://BUCKET/PREFIX has no backup")
	cmd.Flags().BoolVar(&o.holdLinks, "hold-links", false, "make a copy, whose links and rules do not run until they are resumed")
	cmd.Flags().StringVar(&o.owner, "owner", "", "as --hold-links, unless `NAME` is the backup's owner, or the PREFIX of a backup without an owner")
	cmd.MarkFlagsMutuallyExclusive("verify", "if-available")
	resultFlag(cmd, &o.result)
	return cmd
}

// restore restores or verifies the backup, depending on the flags, and returns a sentence about the result.
func (o *restoreOptions) restore(ctx context.Context, source string, stdin io.Reader, stderr io.Writer) (done archived, said string, err error) {
	if o.owner != "" && !s3.IsOwner(o.owner) {
		return done, "", badOwner(o.owner)
	}
	last := time.Now()
	to := server.RestoreOptions{Dir: o.dir, Cluster: config.DefaultHere().Cluster, Progress: func(m backup.Manifest, written int64) {
		if time.Since(last) >= progressInterval && m.Bytes > 0 {
			last = time.Now()
			fmt.Fprintf(stderr, "restored %d of %d MiB (%d %%)\n", written>>20, m.Bytes>>20, written*100/m.Bytes)
		}
	}}
	if needed, err := to.NeedsBackup(); !needed && !o.verify {
		return done, o.dir + " gets its data from a cluster: nothing to do", err
	}
	from := &archiveReader{ctx: ctx, source: source, stdin: stdin}
	if to.Source, err = from.name(); err != nil {
		return done, "", err
	}
	to.Open = func() (io.ReadCloser, error) { return from.openPlain(o.identities) }
	to.IfEmpty = o.ifEmpty || o.ifAvailable
	to.Describe = func() server.Origin {
		isCopy := o.owner != "" && o.owner != cmp.Or(from.object.Owner, from.prefix)
		return server.Origin{Name: from.object.Name, Owner: from.object.Owner, HoldLinks: o.holdLinks || isCopy}
	}
	var r server.Restored
	var contents server.Contents
	if o.verify {
		r, contents, err = server.Verify(ctx, to, stderr, func() { os.Exit(exitFailed) })
	} else {
		r, err = server.Restore(to)
	}
	if r.Damage != "" && (err != nil || o.verify) {
		err = errors.Join(err, fmt.Errorf("%s; restore an earlier backup, or unpack this one with tar --zstd -xf and run turnstone check-data --salvage", wasDamaged(r.Damage)))
	}
	switch {
	case o.ifAvailable && errors.Is(err, s3.ErrNoBackup):
		return done, source + " has no backup: " + o.dir + " stays empty", nil
	case err != nil:
		return done, "", fmt.Errorf("restore %s: %w", source, err)
	case r.Skipped:
		return done, o.dir + " has data: nothing to do", nil
	}
	done = archived{
		Name: cmp.Or(from.object.Name, r.Origin.Name, source), Bytes: from.read, Time: r.Time, Warning: mayLack(r.Behind),
		Owner: r.Origin.Owner, Held: r.Origin.HoldLinks,
	}
	if r.Damage != "" {
		done.addWarning(fmt.Sprintf("%s; turnstone check-data %s lists what is lost", wasDamaged(r.Damage), o.dir))
	}
	if r.Lacks != "" {
		done.addWarning("the backup lacks keys: " + console.Visible(server.LossWithout(strings.Fields(r.Lacks))) +
			"; copy those files from the original broker into the restored directory before its first start")
	}
	switch taken := r.Time.Format(time.RFC3339); {
	case o.verify:
		said = fmt.Sprintf("%s is intact; backup of %s; %s", done.Name, taken, contents)
	case r.Before:
		said = fmt.Sprintf("%s has been restored from %s before: nothing to do; to restore again, use an empty directory", o.dir, source)
	case r.HasPeers:
		said = fmt.Sprintf("%s has the backup of %s, and is the only member of a new cluster", o.dir, taken)
	default:
		said = fmt.Sprintf("%s has the backup of %s", o.dir, taken)
	}
	if done.Held && !r.Before && !o.verify {
		said += "; its links and rules will be held"
	}
	return done, said, nil
}

// wasDamaged returns the sentence for the note of damage in an archive.
func wasDamaged(note string) string {
	return "the data was damaged when the backup was made: " + console.Visible(note)
}

// An archiveReader reads the source of a restore. It counts the bytes, and ends with the command or when the source stalls.
type archiveReader struct {
	io.Closer
	ctx     context.Context // of the command
	source  string
	stdin   io.Reader
	watched io.Reader
	object  s3.Object // in a bucket, when it is open
	prefix  string    // of that object
	read    int64     // bytes
}

// name returns a text that is the same for the same source; empty when there is no telling.
func (r *archiveReader) name() (string, error) {
	switch {
	case r.source == "-":
		return "", nil
	case strings.HasPrefix(r.source, s3.Scheme):
		return r.source, nil
	}
	return filepath.Abs(r.source)
}

// openPlain is open for an archive that may be encrypted to the private keys in some files.
func (r *archiveReader) openPlain(identityFiles []string) (io.ReadCloser, error) {
	identities, err := readIdentities(identityFiles)
	if err != nil {
		return nil, err
	}
	from, err := r.open()
	if err != nil {
		return nil, err
	}
	plain, err := backup.Decrypt(from, identities)
	if err != nil {
		return nil, errors.Join(err, from.Close())
	}
	return struct {
		io.Reader
		io.Closer
	}{plain, from}, nil
}

// open is called only when the archive is needed: a directory that has the backup needs no access to the bucket.
func (r *archiveReader) open() (_ io.ReadCloser, err error) {
	var from io.ReadCloser
	switch {
	case r.source == "-":
		from = io.NopCloser(r.stdin)
	case strings.HasPrefix(r.source, s3.Scheme):
		from, err = r.download()
	default: // a named pipe waits for its writer
		from, err = unlessStalled(r.ctx, "the source", func() (io.ReadCloser, error) { return os.Open(r.source) })
	}
	if err != nil {
		return nil, err
	}
	r.Closer, r.watched = from, watchReader(r.ctx, "the source", from)
	return r, nil
}

func (r *archiveReader) download() (io.ReadCloser, error) {
	place, err := s3.Open(r.source, os.Getenv)
	if err != nil {
		return nil, manage.Usage(err)
	}
	o, from, err := place.Get(r.ctx)
	r.object = o
	r.prefix = place.Prefix()
	return from, err
}

func (r *archiveReader) Read(b []byte) (int, error) {
	n, err := r.watched.Read(b)
	if r.ctx.Err() != nil {
		return 0, errors.New("the restore was interrupted")
	}
	r.read += int64(n)
	return n, err
}

// progressInterval is the least time before a line about the progress of a restore.
const progressInterval = 5 * time.Second
