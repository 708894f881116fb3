package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/backup"
	"github.com/turnstone-mq/turnstone/broker/server"
	"github.com/turnstone-mq/turnstone/internal/manage"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// recipientFlags name the public keys to which a backup is encrypted.
type recipientFlags struct{ keys, files []string }

func (f *recipientFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&f.keys, "recipient", nil, "encrypt the backup to a public `KEY` of age (age1…), and include the broker's keys; can be repeated")
	cmd.Flags().StringArrayVar(&f.files, "recipients-file", nil, "as --recipient, for the keys in the lines of `FILE`")
}

// parse returns the keys. Its error does not repeat a text, which may be a private key.
func (f *recipientFlags) parse() (all []age.Recipient, err error) {
	const advice = `has something else than public keys of age (age1…): "turnstone backup keygen" makes a pair of keys`
	for _, key := range f.keys {
		some, err := age.ParseRecipients(strings.NewReader(key)) //nolint:staticcheck // users have X25519 keys
		if err != nil {
			return nil, manage.Usagef("--recipient %s", advice)
		}
		all = append(all, some...)
	}
	for _, name := range f.files {
		text, err := readText(name)
		if err != nil {
			return nil, manage.Usagef("--recipients-file: %w", err)
		}
		some, err := age.ParseRecipients(text) //nolint:staticcheck // users have X25519 keys
		if err != nil {
			return nil, manage.Usagef("--recipients-file %s %s", name, advice)
		}
		all = append(all, some...)
	}
	return all, nil
}

// readIdentities returns the private keys in some files.
func readIdentities(files []string) (all []age.Identity, err error) {
	for _, name := range files {
		text, err := readText(name)
		if err != nil {
			return nil, manage.Usagef("--identity: %w", err)
		}
		some, err := age.ParseIdentities(text)
		if err != nil {
			return nil, manage.Usagef("--identity %s has something else than private keys of age (AGE-SECRET-KEY-…)", name)
		}
		all = append(all, some...)
	}
	return all, nil
}

func readText(name string) (io.Reader, error) {
	file, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Decode(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return bytes.NewReader(text), nil
}

func keygenCommand(stdout io.Writer) *cobra.Command {
	return &cobra.Command{
		Use: "keygen FILE", Short: "Write a new private key for backups to a file, and print its public key", Args: cobra.ExactArgs(1),
		Example: "  turnstone backup keygen backup.key > recipients.txt",
		RunE: func(_ *cobra.Command, args []string) error {
			key, err := age.GenerateX25519Identity() //nolint:staticcheck // a post-quantum key of 2,000 characters does not suit a command line
			if err != nil {
				return err
			}
			const private = 0o600
			f, err := os.OpenFile(args[0], os.O_WRONLY|os.O_CREATE|os.O_EXCL, private)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(f, "# public key: %s\n%s\n", key.Recipient(), key)
			if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
				return err
			}
			_, err = fmt.Fprintln(stdout, key.Recipient())
			return err
		},
	}
}

// An outgoing is an archive in the form in which it is stored.
type outgoing struct {
	io.Reader
	note   *backup.NoteReader
	suffix string // of its name in a bucket
}

func newOutgoing(archive io.Reader, recipients []age.Recipient) (outgoing, error) {
	note := backup.NewNoteReader(archive)
	if len(recipients) == 0 {
		return outgoing{Reader: note, note: note}, nil
	}
	encrypted, err := age.EncryptReader(note, recipients...)
	if err != nil {
		return outgoing{}, fmt.Errorf("encrypt the backup: %w", err)
	}
	return outgoing{Reader: encrypted, note: note, suffix: backup.EncryptedSuffix}, nil
}

// Damage is backup.NoteReader.Damage.
func (o outgoing) Damage() string { return o.note.Damage() }

// secretsWarning returns what a backup lacks or reveals; empty for nothing.
func secretsWarning(b *client.Backup, isEncrypted bool) string {
	switch {
	case isEncrypted && !b.HasKeys:
		return "the broker is too old to put its encryption key and generated certificates into a backup: keep a copy of those files"
	case isEncrypted && b.Lacks != "":
		return "the broker lacks a key with which some of its secrets were sealed, and so does the backup: " + server.LossWithout(strings.Fields(b.Lacks))
	case isEncrypted:
		return ""
	}
	var warning archived
	if b.Lacks != "" {
		warning.addWarning("the backup is not encrypted, so it has no keys: after a restore " + server.LossWithout(strings.Fields(b.Lacks)) +
			"; keep a copy of those files, or encrypt the backup with --recipient, which includes them")
	}
	if b.HasPlainSecrets {
		warning.addWarning("the backup has secrets of links or rules as plain text, because the upgrade has yet to seal them")
	}
	return warning.Warning
}
