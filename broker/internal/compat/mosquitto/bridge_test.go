package mosquitto

import (
	"encoding/pem"
	"net/http/httptest"
	"os"
	"testing"
)

func TestBridges(t *testing.T) {
	const bridge = "listener 1883\nallow_anonymous true\nconnection b\naddress far.example\ntopic a/#\n"
	server := httptest.NewTLSServer(nil)
	server.Close()
	authority := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	host, _ := os.Hostname()
	for name, test := range map[string]importCase{
		"defaults":          {bridge, "", `"urls":["mqtt://far.example:1883"],"protocol":"mqtt311","heartbeatSeconds":60`, "not imported"},
		"default topic":     {bridge, "", `[{"filter":"a/#","direction":"forward","qos":0}],"dropRefused":true`, "allowedNetworks"},
		"default id":        {bridge, "", `"clientId":"` + host + `.b","stateTopic":"$SYS/broker/connection/` + host + `.b/state"`, "not imported"},
		"anonymous clients": {bridge, "", "anonymous: always", `User "anonymous"`},
		"prefixes":          {bridge + `topic # both 2 "" edge/ # all`, "", `{"filter":"#","direction":"both","qos":2,"targetPrefix":"edge/"}`, "not imported"},
		"one topic":         {bridge + `topic "" in 1 "a b" c`, "", `{"filter":"","direction":"reverse","qos":1,"sourcePrefix":"a b","targetPrefix":"c"}`, "not imported"},
		"flags": {
			bridge + "remote_clientid i\ncleansession true\ntry_private false\nbridge_outgoing_retain false\nnotifications false", "",
			`"mqtt":{"clientId":"i","cleanSession":true,"plainClient":true,"noRetain":true}`, "not imported",
		},
		"QoS 0":             {bridge + "topic b in 1", "", `"dropWhileAway":"all"`, "x-max-length"},
		"QoS 1":             {bridge + "topic b out 1", "", `"dropWhileAway":"qos0"`, "x-max-length"},
		"queued QoS 0":      {"queue_qos0_messages true\n" + bridge, "", `"dropRefused":true`, "dropWhileAway"},
		"lazy":              {bridge + "start_type lazy", "", `"dropRefused":true`, "dropWhileAway"},
		"clean":             {bridge + "topic b out 1\ncleansession true", "", `"dropWhileAway":"all"`, "not imported"},
		"clean at the peer": {bridge + "topic b out 1\ncleansession true\nlocal_cleansession false", "", `"dropWhileAway":"qos0"`, "not imported"},
		"limits":            {bridge + "max_queued_messages 5\nmax_queued_bytes 900", "", `{"x-max-length":5,"x-max-length-bytes":900}`, "not imported"},
		"version 5":         {bridge + "bridge_protocol_version mqttv50\ntry_private false\nrestart_timeout 2 30", "", `"retrySeconds":30`, "plainClient"},
		"loopback":          {bridge + "address ::1:1884", "", "- 0.0.0.0/0\n  - ::/0\n  - ::1\n", "- 127.0.0.1"},
		"authority":         {bridge + "bridge_cafile file", authority, `["mqtts://far.example:1883"],"protocol":"mqtt311","tls":{"ca":"-----BEGIN`, "not imported"},
		"missing authority": {bridge + "bridge_cafile absent", "", "there is no absent", bridgeUser},
		"pre-shared key":    {bridge + "bridge_psk c0ffee", "", "no TLS with pre-shared keys", "c0ffee"},
		"stray password":    {"remote_password s3cret\n" + bridge + "local_password s3cret", "", "no connection before it", "s3cret"},
		"invalid filter":    {bridge + "topic a/#/b", "", "the bridge moves no messages", bridgeUser},
		"patterns":          {"acl_file file\n" + bridge, "pattern deny a/#", `Role "user mosquitto-bridges"`, "not imported"},
	} {
		test.run(t, name)
	}
}

func TestBridgesKeepTheirPrivateAddresses(t *testing.T) {
	for host, want := range map[string]int{"localhost": 2, "192.168.1.5": 1, "hub": 4, "pi.local": 4, "192.0.2.1": 0, "broker.example": 0, "169.254.1.1": 0} {
		if got, _ := networksOf(host); len(got) != want {
			t.Errorf("%s opens %v", host, got)
		}
	}
}
