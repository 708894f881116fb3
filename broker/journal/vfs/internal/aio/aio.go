// Package aio writes to files by Linux's asynchronous I/O, for the direct files of package vfs. It is empty on other systems.
//
// A goroutine that waits for the disk in a system call keeps its processor until the runtime's monitor takes it away, and the monitor
// wakes up every 20 µs meanwhile. With an fsync for each batch of messages, that costs more than the write. A Writer waits in the
// runtime's poller instead, as the reader of a socket does. io_uring would do the same, but container runtimes forbid it by default.
package aio
