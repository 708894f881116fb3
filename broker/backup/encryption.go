package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"
)

// EncryptedSuffix ends the name of an archive that is encrypted in the format of age (https://age-encryption.org/v1).
const EncryptedSuffix = ".age"

// IsEncryptedName reports whether a name ends with EncryptedSuffix.
func IsEncryptedName(name string) bool { return strings.HasSuffix(name, EncryptedSuffix) }

// ageIntro begins every encrypted archive.
const ageIntro = "age-encryption.org/"

// ErrEncrypted is the error of an encrypted archive without a private key.
var ErrEncrypted = errors.New("the backup is encrypted: name the file with its private key in --identity")

// Decrypt returns the plain form of an archive, which need not be encrypted.
func Decrypt(archive io.Reader, identities []age.Identity) (io.Reader, error) {
	from := bufio.NewReader(archive)
	intro, err := from.Peek(len(ageIntro))
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return nil, fmt.Errorf("read the backup: %w", err)
	case string(intro) != ageIntro:
		return from, nil
	case len(identities) == 0:
		return nil, ErrEncrypted
	}
	plain, err := age.Decrypt(from, identities...)
	if err != nil {
		return nil, fmt.Errorf("cannot decrypt the backup, which needs the private key of one of its recipients: %w", err)
	}
	return plain, nil
}
