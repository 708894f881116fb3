package config

import (
	"errors"
	"os"
	"path/filepath"
)

// DefinitionFiles returns the files that a value of Definitions stands for: the file itself, or the files of a directory in the order
// of their names. Hidden files are left out, such as the links that Kubernetes keeps in a volume.
func DefinitionFiles(path string) (files []string, err error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return []string{path}, err
	}
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		file := filepath.Join(path, e.Name())
		if info, err := os.Stat(file); e.Name()[0] != '.' && (err != nil || !info.IsDir()) {
			files = append(files, file)
		}
	}
	if err == nil && len(files) == 0 && filepath.Ext(path) == ".json" {
		err = &os.PathError{Op: "read", Path: path, Err: errEmptyMount}
	}
	return files, err
}

var errEmptyMount = errors.New("it is an empty directory, which Docker mounts when the source of a mount is missing: check that path")
