package crash

import (
	"fmt"
	"os"
)

// FileVariable is the environment variable that names a file, to which every recovered panic is appended with its stack. The log
// has a panic only if its owner logs it, and the counter ends with the process.
const FileVariable = "TURNSTONE_PANIC_FILE"

// report appends a panic to the file of FileVariable, if that is set.
func report(p *Panic) {
	path := os.Getenv(FileVariable)
	if path == "" {
		return
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		fmt.Fprintf(os.Stderr, "cannot report a panic in the file of %s: %v\n", FileVariable, err)
		return
	}
	defer file.Close() //nolint:errcheck // the panic is handled in any case
	fmt.Fprintf(file, "panic in process %d: %v\n%s\n", os.Getpid(), p.Value, p.Stack)
}
