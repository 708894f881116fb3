package everything

import (
	"fmt"
	"net/http"
	"net/http/httptest"
)

func init() { settings["weblogin"] = webLogin }

// webLogin has clients whose password and rights a web service checks. The broker may forget its answers in the middle of their work.
func webLogin(s *setup) {
	visitor := login{"visitor", "secret"}
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := "allow"
		switch {
		case r.FormValue("username") != visitor.user:
			answer = "deny"
		case r.URL.Path != "/user":
		case r.FormValue("password") == visitor.password:
			answer += " " + clientTag
		default:
			answer = "deny"
		}
		fmt.Fprint(w, answer)
	}))
	s.t.Cleanup(service.Close)
	s.sources = append(s.sources, map[string]any{
		"name":         "web",
		"cacheSeconds": pick(s.random, 1, 3600),
		"http": map[string]any{"rabbitmq": map[string]any{
			"userURL": service.URL + "/user", "virtualHostURL": service.URL + "/vhost", "resourceURL": service.URL + "/resource", "topicURL": service.URL + "/topic",
		}},
	})
	s.logins = append(s.logins, func() login { return visitor })
}
