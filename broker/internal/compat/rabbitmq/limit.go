package rabbitmq

import (
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// numbers are the settings that are a number here too, with its bounds. Where zero is out of bounds, it means no limit.
var numbers = []struct {
	name      string
	keys      []string
	low, high int64
}{
	{"heartbeat", []string{"amqp.heartbeatSeconds"}, 0, math.MaxUint16},
	{"frame_max", []string{"amqp.frameMaxBytes"}, 4096, 16 << 20},
	{"channel_max", []string{"amqp.channelMax", "limits.channels"}, 1, math.MaxUint16},
	{"consumer_max_per_channel", []string{"limits.consumersPerChannel"}, 1, math.MaxInt32},
	{"ranch_connection_max", []string{"limits.connections"}, 1, math.MaxInt32},
	{"connection_max", []string{"limits.connections"}, 1, math.MaxInt32},
	{"consumer_timeout", []string{"limits.consumerTimeoutMillis"}, 1, 10 * 365 * 24 * 3600 * 1000},
	{"handshake_timeout", []string{"limits.connectTimeoutMillis"}, 1, math.MaxInt32},
	{"max_message_size", []string{"limits.messageBytes"}, 1, 512 << 20},
	{"mqtt.max_session_expiry_interval_seconds", []string{"mqtt.maxSessionExpirySeconds"}, 1, math.MaxUint32},
	{"mqtt.max_packet_size_authenticated", []string{"limits.packetBytes"}, 1024, 268_435_460},
	{"mqtt.topic_alias_maximum", []string{"limits.topicAliases"}, 1, math.MaxUint16},
}

func (i *importer) limits() {
	for _, n := range numbers {
		s := i.settings.take(n.name)
		if s == nil {
			continue
		}
		given := i.number(s)
		if given == 0 && (n.name == "frame_max" || n.name == "channel_max") { // no limit, in AMQP
			given = math.MaxInt64
		}
		value := min(max(given, n.low), n.high)
		if value != given && given != math.MaxInt64 {
			i.out.Translate(s, "it is %d, the nearest value that the broker allows", value)
		}
		for _, key := range n.keys {
			i.out.set(key, value)
		}
		switch {
		case n.keys[0] == "limits.connections" && given != math.MaxInt64:
			i.out.Translate(s, "it counts the connections of all listeners together")
		case n.name == "max_message_size" && 2*value > config.Default().Storage.SegmentBytes:
			i.out.set("storage.segmentBytes", 2*value) // a message must fit into half a segment
		}
	}
	i.memory()
	if s := i.settings.take("mqtt.exchange"); s != nil {
		i.out.set("mqtt.exchange", s.value)
	}
}

var memorySize = regexp.MustCompile(`^(\d{1,15})(?:([kKMGT])(i)?B?)?$`)

// memory treats an absolute watermark as the broker treats the memory limit of a container.
func (i *importer) memory() {
	const transientShare, budgetShare = 40, 50 // percent
	s := i.settings.take("vm_memory_high_watermark.absolute")
	if s == nil {
		return
	}
	m := memorySize.FindStringSubmatch(s.value)
	if m == nil {
		i.fail(s, "want a size, such as 512MiB or 2GB")
		return
	}
	size, _ := strconv.ParseFloat(m[1], 64) // digits
	base := 1000.0
	if m[3] != "" {
		base = 1024
	}
	if m[2] != "" {
		size *= math.Pow(base, float64(1+strings.Index("KMGT", strings.ToUpper(m[2]))))
	}
	percent := max(int64(min(size, 1<<50))/100, 1)
	i.out.set("limits.memoryBytes", percent*transientShare)
	i.out.set("limits.memoryBudgetBytes", percent*budgetShare)
	i.out.Translate(s, "publishers wait when transient messages take %d %% of it, and clients may cause %d %%", transientShare, budgetShare)
}

// levels are the levels of the log by RabbitMQ's names.
var levels = map[string]string{
	"debug": "debug", "info": "info", "notice": "info", "warning": "warn", "error": "error", "critical": "error", "alert": "error", "emergency": "error", none: "error",
}

func (i *importer) log() {
	if s := i.settings.take("log.console.level", "log.default.level"); s != nil && levels[s.value] == "" {
		i.fail(s, "want debug, info, warning or error")
	} else if s != nil {
		i.out.set("log.level", levels[s.value])
	}
	if i.settings.take("log.console.formatter").text() == "json" {
		i.out.set("log.format", "json")
	}
}
