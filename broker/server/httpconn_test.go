package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

func TestHeadersAreCountedBeforeTheLogin(t *testing.T) {
	b := startManaged(t)
	held := func() int64 { return b.hub.Budget().Kinds()[budget.Connections].Bytes }
	const httpBytes, headerFactor = 16 << 10, 12 // the estimates of package listener
	const headerBytes = 400 * len("A: 1\r\n")
	conn := dial(t, b.address("http"))
	fmt.Fprint(conn, "GET /healthz HTTP/1.1\r\nHost: broker\r\n", strings.Repeat("A: 1\r\n", 400))
	eventually(t, "the header is counted", func() bool { return held() > int64(httpBytes+headerBytes*headerFactor) })
	fmt.Fprint(conn, "\r\n")
	eventually(t, "only the connection is counted", func() bool { return held() > 0 && held()%httpBytes == 0 })
	before := held()
	check(t, conn.Close())
	eventually(t, "nothing is counted", func() bool { return held() <= before-httpBytes })
}
