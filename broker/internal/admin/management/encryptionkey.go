package management

import (
	"context"
	"encoding/json"
	"errors"
)

// A keyTrade is the request and the response in which two members give each other their encryption keys.
type keyTrade struct {
	Keys  [][]byte `json:"encryptionKeys"`
	Error string   `json:"error,omitempty"`
}

// TradeKeys gives encryption keys to the other members, and returns theirs. After an error a member may lack the keys.
func (cl *Cluster) TradeKeys(ctx context.Context, own [][]byte) (others [][]byte, err error) {
	request, _ := json.Marshal(peerRequest{Keys: &keyTrade{Keys: own}})
	responses, err := cl.hub.Node().AskLivePeers(ctx, request)
	for _, response := range responses {
		var t keyTrade
		if json.Unmarshal(response, &t) != nil { // an older version responds with something else
			continue
		}
		others = append(others, t.Keys...)
		if t.Error != "" {
			err = errors.New(t.Error)
		}
	}
	return others, err
}

func (cl *Cluster) tradeKeysHere(t *keyTrade) keyTrade {
	if cl.options.MergeKeys == nil {
		return keyTrade{}
	}
	keys, err := cl.options.MergeKeys(t.Keys)
	if err != nil {
		return keyTrade{Error: cl.options.Name + ": " + err.Error()}
	}
	return keyTrade{Keys: keys}
}
