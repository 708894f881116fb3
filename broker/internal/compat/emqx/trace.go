package emqx

import (
	"archive/zip"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var traceStates = map[string]string{"waiting": "waiting", "recording": "running", "ended": "stopped"}

func showTrace(e entry[object.TraceSpec]) fields {
	s := e.spec
	f := fields{"name": e.Name, "status": traceStates[s.State(time.Now())], "end_at": date(s.Until), "payload_encode": "text"}
	for _, selector := range [...][2]string{{"username", s.User}, {"ip_address", s.Network}, {"topic", s.Topic}, {"clientid", s.ClientID}} {
		if selector[1] != "" {
			f["type"], f[selector[0]] = selector[0], selector[1]
		}
	}
	if !s.From.IsZero() {
		f["start_at"] = date(s.From)
	}
	if s.PayloadBytes == 0 {
		f["payload_encode"] = "hidden"
	}
	return f
}

func listTraces(_ *request, all iter.Seq[entry[object.TraceSpec]]) (any, error) {
	return slices.AppendSeq([]fields{}, management.Map(all, showTrace)), nil
}

func createTrace(r *request) (any, error) {
	const usualTime, payloadBytes = 10 * time.Minute, 1024
	in := struct {
		Name, Type, ClientID, Topic, Formatter string

		Address  string `json:"ip_address"`
		Start    moment `json:"start_at"`
		End      moment `json:"end_at"`
		Payloads string `json:"payload_encode"`
	}{Formatter: "text", Payloads: "text"}
	if err := cmp.Or(r.decode(management.Administrator, &in), checkName("trace", in.Name)); err != nil {
		return nil, err
	}
	e, err := load[object.TraceSpec](r, object.KindTrace, in.Name)
	if err == nil {
		return nil, exists("trace", in.Name)
	}
	s := &e.spec
	s.From = in.Start.Time
	s.Until = cmp.Or(in.End.Time, cmp.Or(s.From, time.Now().UTC()).Add(usualTime))
	switch in.Type {
	case "clientid":
		s.ClientID = in.ClientID
	case "topic":
		s.Topic = in.Topic
	case "ip_address":
		s.Network = in.Address
	default:
		return nil, unsupported("the type", in.Type)
	}
	switch {
	case in.Formatter != "text":
		return nil, unsupported("the formatter", in.Formatter)
	case in.Payloads == "text":
		s.PayloadBytes = payloadBytes
	case in.Payloads != "hidden":
		return nil, unsupported("the payload_encode", in.Payloads)
	}
	return showTrace(e), r.apply(e.put())
}

func stopTrace(r *request) (any, error) {
	e, err := load[object.TraceSpec](r, object.KindTrace, r.args[0])
	if err != nil {
		return nil, err
	}
	e.spec.Stop(time.Now())
	return fields{"name": e.Name, "enable": false}, r.apply(e.put())
}

func deleteTrace(r *request) (any, error) { return nil, r.remove(object.KindTrace, r.args[0]) }

func clearTraces(r *request) (any, error) { return nil, r.removeAll(object.KindTrace) }

// records visits the records that the requested nodes have of a trace, in the order of their times, while visit returns true. It leaves
// out those that are made meanwhile, or a busy trace would never end.
func (r *request) records(visit func(at int64, node, line string) bool) error {
	for after, more, began := "", true, time.Now(); more; {
		p, err := r.service.Trace(r.Context(), r.caller, r.vhost, r.args[0], after)
		if err != nil {
			return err
		}
		after, more = p.Next, p.More && len(p.Records) > 0 && p.Records[len(p.Records)-1].Time.Before(began)
		for i := range p.Records {
			if t := &p.Records[i]; r.selects("node", t.Node) && !visit(t.Time.UnixMicro(), t.Node, lineOf(t)) {
				return nil
			}
		}
	}
	return nil
}

// lineOf quotes what clients have chosen, so that a record is one line.
func lineOf(t *object.TraceRecord) string {
	line := fmt.Sprintf("%s [%s] %q@%s msg: %q, username: %q", date(t.Time), strings.ToUpper(string(t.Event)), t.ClientID, t.Address, t.Detail, t.User)
	if t.Topic != "" {
		line += fmt.Sprintf(", topic: %q", t.Topic)
	}
	if len(t.Payload) > 0 {
		line += fmt.Sprintf(", payload: %q", t.Payload)
	}
	return line + "\n"
}

// readTrace returns whole lines, and at least one if there is any. A position is the time of the last line in microseconds: an offset
// would shift when a node drops its oldest records.
func readTrace(r *request) (any, error) {
	const usualBytes = 1000
	from, badPosition := r.number("position", 0, 0, math.MaxInt64)
	size, badSize := r.number("bytes", usualBytes, 0, math.MaxInt32)
	size = min(size, object.MaxTraceBytes)
	if err := cmp.Or(badPosition, badSize, r.caller.Reserve(4*size, "a trace")); err != nil {
		return nil, err
	}
	var text strings.Builder
	position := from
	err := r.records(func(at int64, _, line string) bool {
		if at > position && text.Len() > 0 && int64(text.Len()+len(line)) > size {
			return false
		} else if at > from {
			text.WriteString(line)
			position = max(position, at)
		}
		return true
	})
	return fields{"items": text.String(), "meta": fields{"position": position, "bytes": size}}, err
}

// An archive is a response in the format ZIP.
type archive []byte

// downloadTrace returns a file for each node that has records.
func downloadTrace(r *request) (any, error) {
	var full error
	lines := make(map[string][]string)
	err := r.records(func(_ int64, node, line string) bool {
		lines[node], full = append(lines[node], line), r.caller.Reserve(3*int64(len(line)), "a trace")
		return full == nil
	})
	if err = cmp.Or(err, full); err != nil {
		return nil, err
	}
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for _, node := range slices.Sorted(maps.Keys(lines)) {
		file, err := z.Create(node + "-trace.log")
		if err == nil {
			_, err = io.WriteString(file, strings.Join(lines[node], ""))
		}
		if err != nil {
			return nil, err
		}
	}
	err = z.Close()
	return archive(b.Bytes()), err
}
