package rabbitapi

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

// maxFailuresInReason is how many items the reason of an incomplete import names. The report beside it has all.
const maxFailuresInReason = 5

// Imported implements httpapi.API. Scripts see only the status, so an import that lacks anything fails, although the rest is in force.
func (a *API) Imported(w http.ResponseWriter, report client.ImportReport) {
	failures := report.Failures()
	if len(failures) == 0 {
		writeJSON(w, http.StatusOK, report) //nolint:errcheck // plain data
		return
	}
	var named []string
	for _, f := range failures[:min(len(failures), maxFailuresInReason)] {
		named = append(named, f.What+": "+f.Why)
	}
	reason := fmt.Sprintf("%d of the definitions were not imported, the others were: %s", len(failures), strings.Join(named, "; "))
	writeJSON(w, http.StatusBadRequest, struct { //nolint:errcheck // plain data
		Error  string `json:"error"`
		Reason string `json:"reason"`
		client.ImportReport
	}{"bad_request", reason, report})
}
