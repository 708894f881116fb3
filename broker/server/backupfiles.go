package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/compat"
)

// generatedFiles are the certificates, keys and tokens that a broker makes for its clients. A start would replace them by others.
var generatedFiles = []string{
	authorityFile, authorityKeyFile, issuedFile, issuedKeyFile, selfSignedFile, selfSignedKeyFile, compat.FirstDeviceFile, compat.FirstDeviceKeyFile, compat.FirstSecretsFile,
}

// isKeyFile reports whether a file of the data directory is one that only an encrypted backup has.
func isKeyFile(name string) bool {
	return isEncryptionKey(name) || slices.Contains(generatedFiles, name)
}

// readFiles returns the files of a directory that a function selects, by name.
func readFiles(dir string, selects func(name string) bool) (map[string]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("read data directory: %w", err)
	}
	files := make(map[string]string)
	for _, e := range entries {
		if !selects(e.Name()) {
			continue
		}
		content, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, fmt.Errorf("read data directory: %w", err)
		}
		files[e.Name()] = string(content)
	}
	return files, nil
}

// backupFiles is httpapi.Options.Files.
func (s *Server) backupFiles(withKeys bool) (files map[string]string, lacks []string, err error) {
	if withKeys {
		s.encryption.exchange() //nolint:errcheck // a silent member has given its keys before it used them
	}
	files, err = readFiles(s.options.Config.DataDir, func(name string) bool { return name == passwordsFile || isKeyFile(name) })
	if err != nil {
		return nil, nil, err
	}
	if !withKeys {
		lacks = slices.DeleteFunc(slices.Clone(generatedFiles), func(name string) bool { return files[name] == "" })
		maps.DeleteFunc(files, func(name, _ string) bool { return isKeyFile(name) })
	} else if path := s.encryption.configured; path != "" {
		key, err := readEncryptionKey(path)
		if err != nil {
			return nil, nil, fmt.Errorf("auth.encryptionKeyFile: %w", err)
		}
		files[encryptionKeyName(key)] = string(key) + "\n"
	}
	if !slices.ContainsFunc(slices.Collect(maps.Keys(files)), isEncryptionKey) && s.hub.Secrets().NeedKey() || s.hub.Secrets().LackKey() {
		lacks = slices.Insert(lacks, 0, encryptionKeyFile)
	}
	return files, lacks, nil
}

// publishCertificates lets clients read the restored certificates of a directory.
func publishCertificates(dir string) error {
	for _, name := range generatedFiles {
		if !isCertificate(name) {
			continue
		}
		if err := os.Chmod(filepath.Join(dir, name), compat.PublicFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func isCertificate(name string) bool { return filepath.Ext(name) == ".crt" }

// copyKeyFiles copies the keys and certificates of a data directory to another one.
func copyKeyFiles(from, to string) error {
	files, err := readFiles(from, isKeyFile)
	for name, content := range files {
		err = errors.Join(err, writeFile(to, name, []byte(content), compat.PrivateFile))
	}
	return errors.Join(err, publishCertificates(to))
}

// LossWithout returns what stops working without the files that a backup lacks.
func LossWithout(lacks []string) string {
	var losses []string
	if slices.Contains(lacks, encryptionKeyFile) {
		losses = append(losses, "links and rules with secrets do not run and shared access keys are refused without "+encryptionKeyFile+
			" (the file of auth.encryptionKeyFile if that is set, on Kubernetes the Secret NAME-encryption if that exists)")
	}
	if generated := slices.DeleteFunc(slices.Clone(lacks), isEncryptionKey); len(generated) > 0 {
		losses = append(losses, "a start replaces "+strings.Join(generated, ", ")+" by files that clients do not know")
	}
	return strings.Join(losses, ", and ")
}

// warnOfLacks logs the files that the backup of a restored directory has lacked, and that are still missing.
func (s *Server) warnOfLacks(context.Context) error {
	dir := s.options.Config.DataDir
	r, err := readRestoreRecord(dir)
	missing := slices.DeleteFunc(r.Lacks, func(name string) bool {
		if name == encryptionKeyFile {
			return s.encryption.exist()
		}
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	})
	if len(missing) > 0 {
		s.logger.Error("the restored backup lacks files: copy them from the original broker into the data directory", "loss", LossWithout(missing))
	}
	return err
}
