package vfs

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

func TestBoundedChurn(t *testing.T) {
	const descriptors = 8
	o := churn.Options{Returns: true, FixedBytes: 256, BytesPerKey: 512, Peak: 1000, Replacements: 50_000}
	churn.Run(t, o, func(t *testing.T) churn.Structure {
		b, files := NewBounded(NewMemory(), descriptors), make(map[int]File)
		check := func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		keyIn := func(f File) int {
			size, err := f.Size()
			check(err)
			text := make([]byte, size)
			_, err = f.ReadAt(text, 0)
			check(err)
			key, err := strconv.Atoi(string(text))
			check(err)
			return key
		}
		return churn.Structure{
			Value: b,
			Add: func(key int) {
				f, err := b.Create(strconv.Itoa(key))
				check(err)
				_, err = f.WriteAt([]byte(strconv.Itoa(key)), 0)
				check(err)
				check(f.Sync())
				files[key] = f
			},
			Remove: func(key int) {
				check(files[key].Close())
				check(b.Remove(strconv.Itoa(key)))
				delete(files, key)
			},
			Has: func(key int) bool { return files[key] != nil && keyIn(files[key]) == key },
			Keys: func() (keys []int) {
				for f := range b.files {
					keys = append(keys, keyIn(f))
				}
				return keys
			},
			Check: func() error {
				if b.open.Len() > descriptors {
					return fmt.Errorf("%d files are open", b.open.Len())
				}
				return nil
			},
		}
	})
}
