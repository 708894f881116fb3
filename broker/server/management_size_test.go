package server

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestStatusLeavesMappedFilesOutOfTheMemory(t *testing.T) {
	const size = 64 << 20
	b := startManaged(t)
	file := must(os.Create(filepath.Join(t.TempDir(), "program")))
	defer file.Close() //nolint:errcheck // nothing is written
	check(t, file.Truncate(size))
	mapped := must(unix.Mmap(int(file.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED))
	defer unix.Munmap(mapped) //nolint:errcheck // the test is over
	before := must(b.root.Status(t.Context())).Node.Memory
	var sum byte
	for at := 0; at < size; at += os.Getpagesize() {
		sum += mapped[at]
	}
	runtime.KeepAlive(sum)
	if after := must(b.root.Status(t.Context())).Node.Memory; after-before > size/2 {
		t.Errorf("a mapped file raises the memory in use from %d to %d bytes", before, after)
	}
}

func TestBytesOfAQueueIncludeUnacknowledgedMessages(t *testing.T) {
	type sizes struct {
		All     int64 `json:"message_bytes"`
		Ready   int64 `json:"message_bytes_ready"`
		Unacked int64 `json:"message_bytes_unacknowledged"`
	}
	b := startManaged(t)
	b.put(object.KindQueue, "/", "q", durable)
	ch := must(b.dialAMQP("app").Channel())
	expect := func(want sizes) {
		t.Helper()
		eventually(t, fmt.Sprintf("the sizes %+v", want), func() bool {
			request := must(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://root:pw@"+b.address("http")+"/api/queues/%2F/q", nil))
			response := must(http.DefaultClient.Do(request))
			defer response.Body.Close()
			var got sizes
			check(t, json.NewDecoder(response.Body).Decode(&got))
			return got == want
		})
		equal(t, "bytes", b.state("q").Bytes, want.All)
	}
	for _, payload := range []string{"123", "12345"} {
		must(b.root.Publish(t.Context(), client.PublishRequest{RoutingKey: "q", Payload: payload}))
	}
	for _, want := range []sizes{{8, 5, 3}, {8, 0, 8}} {
		_, _, err := ch.Get("q", false)
		check(t, err)
		expect(want)
	}
	check(t, ch.Ack(1, false))
	check(t, ch.Close())
	expect(sizes{5, 5, 0})
}
