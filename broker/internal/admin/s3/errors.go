package s3

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// explain adds the operation and the address to an error of the client.
func (p *Place) explain(operation string, err error) error {
	if invalid := s3utils.CheckValidBucketName(p.bucket); invalid != nil {
		err = invalid // the client has sent no request
	} else {
		err = unquoted(err)
	}
	return fmt.Errorf("%s s3://%s/%s: %w", operation, p.bucket, p.prefix, err)
}

// A sourceError is an error of the reader of a backup, not of the store.
type sourceError struct{ error }

func (e sourceError) Unwrap() error { return e.error }

// errorCode is the form of the error codes of S3, such as NoSuchBucket.
var errorCode = regexp.MustCompile(`^[A-Z][A-Za-z0-9]{2,47}$`)

var errResponse = errors.New("the response is incomplete, or not that of an S3 store")

// unquoted returns an error without any text of the response but an error code. Errors reach the status of a
// MessageBroker, whose author may name any server as the endpoint. Errors of net/http and of decoders quote responses too.
func unquoted(err error) error {
	if source, ok := errors.AsType[sourceError](err); ok {
		return source
	}
	if identity, ok := errors.AsType[identityError](err); ok {
		return identity
	}
	if errors.Is(err, errStalled) {
		return errStalled
	}
	if response, ok := errors.AsType[minio.ErrorResponse](err); ok {
		return refusal(response)
	}
	if network, ok := errors.AsType[*net.OpError](err); ok {
		return network
	}
	if certificate, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return certificate
	}
	for _, fixed := range []error{context.Canceled, context.DeadlineExceeded, http.ErrSchemeMismatch, io.ErrUnexpectedEOF} {
		if errors.Is(err, fixed) {
			return fixed
		}
	}
	return errResponse
}

func refusal(r minio.ErrorResponse) error {
	switch {
	case r.Code == "AuthorizationHeaderMalformed":
		return fmt.Errorf("the store answers %s: check the region", r.Code)
	case errorCode.MatchString(r.Code):
		return fmt.Errorf("the store answers %s", r.Code)
	case r.StatusCode != 0:
		return fmt.Errorf("the store answers HTTP %d", r.StatusCode)
	}
	return errResponse
}

// A rewording passes on every error of a reader but io.EOF in another form.
type rewording struct {
	io.ReadCloser
	reword func(error) error
}

func (r rewording) Read(b []byte) (int, error) {
	n, err := r.ReadCloser.Read(b)
	if err != nil && err != io.EOF { //nolint:errorlint // only io.EOF is the end
		err = r.reword(err)
	}
	return n, err
}
