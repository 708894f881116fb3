package topic

// The topics of Mosquitto's dynamic security.
const (
	SecurityRequests  = "$CONTROL/dynamic-security/v1"
	SecurityResponses = SecurityRequests + "/response"
)
