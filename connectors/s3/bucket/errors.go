// SPDX-License-Identifier: Apache-2.0

package bucket

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/nervix-go/nervix/connectors/awsauth"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// Errors that concern one object, so that repeating the request at once does not help.
var (
	ErrGone     = errors.New("the object was deleted or replaced")
	ErrArchived = errors.New("the object is in an archive storage class")
	// ErrRefused is wrapped with the reason.
	ErrRefused = errors.New("the service does not deliver this object")
)

// IsUnreadable reports whether err is ErrGone, ErrArchived or ErrRefused. Other objects may be readable.
func IsUnreadable(err error) bool {
	return errors.Is(err, ErrGone) || errors.Is(err, ErrArchived) || errors.Is(err, ErrRefused)
}

// errMisconfigured marks a response that points at the CONFIG or the name of the bucket.
type errMisconfigured struct{ error }

func (e errMisconfigured) Unwrap() error { return e.error }

func accessHint(config map[string]string) string {
	switch {
	case config["role_arn"] != "":
		return "check the permissions of the role in 'role_arn'"
	case config[bundled.NodeIdentity] == "true":
		return "check the permissions of the node's identity"
	case config["access_key_id"] == "":
		return "the request was anonymous: set 'access_key_id' and 'secret_access_key', or '" + bundled.NodeIdentity + "'"
	}
	return "check 'access_key_id', 'secret_access_key' and the permissions of that key"
}

// failure converts an error of the library. It leaves out the server's message, which can quote the
// request's signature.
func (b *Bucket) failure(action string, err error) error {
	prefix := fmt.Sprintf("cannot %s bucket %s at %s", action, b.name, b.transport.host())
	response, ok := errors.AsType[minio.ErrorResponse](err)
	if !ok {
		return requestFailure(prefix, err)
	}
	text := fmt.Sprintf("%s: status %d %.64s", prefix, response.StatusCode, response.Code)
	switch code, status := response.Code, response.StatusCode; {
	case code == minio.NoSuchKey, status == http.StatusPreconditionFailed:
		return ErrGone
	case code == "InvalidObjectState":
		b.archives.Store(true)
		return ErrArchived
	case code == minio.NoSuchBucket:
		return errMisconfigured{errors.New(text + "; create the bucket")}
	case status/100 == 3, code == minio.AuthorizationHeaderMalformed, code == minio.InvalidRegion:
		return errMisconfigured{errors.New(text + "; " + b.locationHint)}
	case code == "RequestTimeTooSkewed":
		return errors.New(text + "; correct the node's clock")
	case status == http.StatusForbidden, status == http.StatusUnauthorized, code == "ExpiredToken", code == "InvalidToken":
		return sdk.Reopen(errMisconfigured{errors.New(text + "; " + b.accessHint)})
	}
	return errors.New(text)
}

// requestFailure converts the error of a request that the service has not answered.
func requestFailure(prefix string, err error) error {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}
	err = fmt.Errorf("%s: %w", prefix, err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	login, _ := errors.AsType[*awsauth.Error](err)
	switch {
	case untrusted, login != nil && login.Denied:
		return sdk.Reopen(errMisconfigured{err})
	case strings.Contains(err.Error(), "tls: "):
		return sdk.Reopen(err)
	}
	return err
}

// readFailure is failure for a download. The service decides on access and encryption for each
// object, so a rejection concerns only that object unless its code blames the client or the moment.
func (b *Bucket) readFailure(key string, err error) error {
	response, _ := errors.AsType[minio.ErrorResponse](err)
	switch response.Code {
	case "InvalidObjectState", "InvalidAccessKeyId", "SignatureDoesNotMatch", "ExpiredToken", "InvalidToken",
		"TokenRefreshRequired", "RequestTimeTooSkewed", "RequestTimeout", "ThrottlingException", "KMS.ThrottlingException",
		minio.AuthorizationHeaderMalformed, minio.InvalidRegion:
		return b.failure("read "+key+" in", err)
	}
	switch response.StatusCode {
	case http.StatusBadRequest, http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusUnavailableForLegalReasons:
		return fmt.Errorf("%w: status %d %.64s; check that the client may read it and use its encryption key",
			ErrRefused, response.StatusCode, response.Code)
	}
	return b.failure("read "+key+" in", err)
}
