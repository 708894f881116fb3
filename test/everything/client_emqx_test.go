package everything

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
)

func init() { protocols["emqx"] = protocol{"http", openEMQX} }

// A clientEMQX publishes through the REST API of that dialect, with the application as its API key.
type clientEMQX struct {
	client // it cannot consume
	socket net.Conn
	in     *bufio.Reader
}

func openEMQX(socket net.Conn, _ login) (client, error) {
	return &clientEMQX{socket: socket, in: bufio.NewReader(socket)}, nil
}

func (c *clientEMQX) send(m message) error {
	body, _ := json.Marshal(map[string]any{"topic": m.key, "payload": m.body, "qos": 1}) // it is plain data
	request, err := http.NewRequest(http.MethodPost, "http://"+c.socket.RemoteAddr().String()+"/api/v5/publish", bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.SetBasicAuth(application.user, application.password)
	request.Header.Set("Content-Type", "application/json")
	if err := request.Write(c.socket); err != nil {
		return err
	}
	response, err := http.ReadResponse(c.in, request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		return fmt.Errorf("got %s: %s", response.Status, text)
	}
	return err
}
