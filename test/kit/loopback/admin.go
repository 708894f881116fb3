package loopback

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"
)

// admin keeps no connections, because nodes are killed between requests.
var admin = http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// call sends a request in JSON to the node's admin API and decodes the response. Either may be nil.
func (n *Node) call(ctx context.Context, method, path string, request, response any) (err error) {
	var body []byte
	if request != nil {
		if body, err = json.Marshal(request); err != nil {
			return err
		}
	}
	if body, err = n.send(ctx, method, path, body); err != nil || response == nil {
		return err
	}
	return json.Unmarshal(body, response)
}

func (n *Node) send(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+n.Address("http")+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.SetBasicAuth(n.options.User, n.options.Password)
	r.Header.Set("Content-Type", "application/json")
	response, err := admin.Do(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, response.Status, bytes.TrimSpace(body))
	}
	return body, nil
}

// Get returns the body of a response of the node's admin API.
func (n *Node) Get(ctx context.Context, path string) ([]byte, error) {
	return n.send(ctx, http.MethodGet, path, nil)
}

// CPUProfile returns a profile of the node's next seconds, in the format of pprof.
func (n *Node) CPUProfile(ctx context.Context, seconds int) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(seconds)*time.Second+awaitTimeout)
	defer cancel()
	return n.send(ctx, http.MethodGet, fmt.Sprintf("/debug/pprof/profile?seconds=%d", seconds), nil)
}
