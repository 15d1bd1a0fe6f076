// SPDX-License-Identifier: Apache-2.0

package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// OpenFromEnvironment returns a client that the AWS_* variables of the process configure. It sends no
// request. An error names the variable that is wrong.
func OpenFromEnvironment(name string) (*Bucket, error) {
	config, err := environmentIdentity()
	if err != nil {
		return nil, err
	}
	config["region"] = cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))

	config[bundled.TLSCAFile] = os.Getenv("AWS_CA_BUNDLE")
	if _, err := sdk.TLSConfig(config[bundled.TLSCAFile], "", ""); err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
	}

	variable := "AWS_ENDPOINT_URL_S3"
	if os.Getenv(variable) == "" {
		variable = "AWS_ENDPOINT_URL"
	}
	config["endpoint"] = os.Getenv(variable)
	b, err := Open(config, name, nil)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", variable, err)
	}
	if endpoint, _ := url.Parse(config["endpoint"]); len(endpoint.Path) > 1 { // Open has parsed it
		return nil, fmt.Errorf("%s must not have a path", variable)
	}
	b.accessHint = "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the profile or role, and its permissions"
	b.locationHint = "check AWS_REGION and " + variable
	return b, nil
}

// environmentIdentity returns the CONFIG entries that select the credentials of the process.
func environmentIdentity() (map[string]string, error) {
	hasKey := os.Getenv("AWS_ACCESS_KEY_ID") != ""
	hasSecret := os.Getenv("AWS_SECRET_ACCESS_KEY") != ""
	hasProfile := os.Getenv("AWS_PROFILE") != "" || os.Getenv("AWS_SHARED_CREDENTIALS_FILE") != ""
	if hasKey != hasSecret {
		return nil, errors.New("set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither")
	}
	if hasKey || !hasProfile {
		return map[string]string{bundled.NodeIdentity: "true"}, nil
	}
	keys, err := credentials.NewFileAWSCredentials("", "").GetWithContext(nil)
	if err != nil || keys.AccessKeyID == "" { // err may quote a line of the file
		return nil, errors.New("cannot read the keys of AWS_PROFILE from AWS_SHARED_CREDENTIALS_FILE or ~/.aws/credentials")
	}
	return map[string]string{
		"access_key_id": keys.AccessKeyID, "secret_access_key": keys.SecretAccessKey, "session_token": keys.SessionToken,
	}, nil
}
