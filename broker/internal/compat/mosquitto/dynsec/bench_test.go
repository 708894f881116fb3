package dynsec

import (
	"fmt"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

// fill imports a number of roles, and of clients with one role each.
func (b *broker) fill(n int) {
	var roles, clients []string
	for i := range n {
		roles = append(roles, fmt.Sprintf(`{"rolename": "r%d", "acls": [{"acltype": "publishClientSend", "topic": "t/%[1]d", "allow": true}]}`, i))
		clients = append(clients, fmt.Sprintf(`{"username": "c%d", "roles": [{"rolename": "r%[1]d"}]}`, i))
	}
	text := `{"roles": [` + strings.Join(roles, ",") + `], "clients": [` + strings.Join(clients, ",") + `]}`
	must.Get(Import(b.t.Context(), b.hub, audit.Actor{}, must.Get(parse([]byte(text)))))
}

func BenchmarkCommands(bench *testing.B) {
	for _, n := range []int{100, 10_000} {
		b := start(bench)
		b.fill(n)
		for _, command := range []string{"createRole", "createClient", "addClientRole", "listClients", "deleteRole"} {
			bench.Run(fmt.Sprint(command, "/", n), func(bench *testing.B) {
				bench.ReportAllocs()
				for i := 0; bench.Loop(); i++ {
					b.ask(fmt.Sprintf(`{"command": %q, "rolename": "new%d", "username": "new%[2]d", "count": 10}`, command, i))
				}
			})
		}
	}
}
