package revocation

import (
	"crypto/x509/pkix"
	"testing"
)

func TestPartialListsAreRefused(t *testing.T) {
	for name, c := range map[string]struct {
		extension  pkix.Extension
		isComplete bool
	}{
		"delta":             {pkix.Extension{Id: deltaIndicator, Value: []byte{2, 1, 1}}, false},
		"only users":        {pkix.Extension{Id: distributionPoint, Value: []byte{0x30, 3, 0x81, 1, 0xff}}, true},
		"only authorities":  {pkix.Extension{Id: distributionPoint, Value: []byte{0x30, 3, 0x82, 1, 0xff}}, false},
		"only some reasons": {pkix.Extension{Id: distributionPoint, Value: []byte{0x30, 4, 0x83, 2, 6, 0x40}}, false},
		"damaged":           {pkix.Extension{Id: distributionPoint, Value: []byte{0x30, 9}}, false},
	} {
		if err := checkComplete([]pkix.Extension{c.extension}); (err == nil) != c.isComplete {
			t.Errorf("%s: %v", name, err)
		}
	}
}
