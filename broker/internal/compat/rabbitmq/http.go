package rabbitmq

import (
	"cmp"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// http converts the settings of rabbitmq_auth_backend_http.
func (b *backend) http() []config.LoginSource {
	const defaultBase, defaultMethod, defaultTimeoutMillis = "http://localhost:8000/auth/", "get", 15_000
	path := func(name string) string { return b.settings.take("auth_http." + name + "_path").text() }
	user, host, resource, topic := cmp.Or(path("user"), defaultBase+"user"), path("vhost"), path("resource"), path("topic")
	service := &config.RabbitMQService{UserURL: user, Method: cmp.Or(b.settings.take("auth_http.http_method").text(), defaultMethod)}
	if b.hasRights() {
		service.VirtualHostURL, service.ResourceURL = cmp.Or(host, defaultBase+"vhost"), cmp.Or(resource, defaultBase+"resource")
		service.TopicURL = cmp.Or(topic, defaultBase+"topic")
	}
	source := &config.HTTPSource{RabbitMQ: service, TLS: b.clientTLS("auth_http.ssl_options")}
	if !strings.Contains(user+host+resource+topic, "https://") {
		source.TLS = config.ClientTLS{}
	}
	timeout := b.millis("auth_http.request_timeout", defaultTimeoutMillis, maxTimeoutMillis)
	return []config.LoginSource{{HTTP: source, CacheSeconds: b.cacheSeconds(), TimeoutMillis: timeout}}
}
