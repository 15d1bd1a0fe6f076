// SPDX-License-Identifier: Apache-2.0

package bundled

// NodeIdentity is the key that lets a client use the AWS identity of the node that it runs on.
const NodeIdentity = "node_identity"

// AWSEnvironment returns the variables through which a connector finds the node's AWS identity and proxy.
func AWSEnvironment() []string {
	return []string{
		"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_REGION",
		"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN", "AWS_ROLE_SESSION_NAME", "AWS_ENDPOINT_URL_STS",
		"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI",
		"AWS_CONTAINER_AUTHORIZATION_TOKEN", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
		"AWS_EC2_METADATA_DISABLED", "AWS_EC2_METADATA_SERVICE_ENDPOINT",
		"HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY", "https_proxy", "http_proxy", "no_proxy",
	}
}

const isTrue = "(?i:true)"

var usesNodeIdentity = matches(NodeIdentity, isTrue)

// awsRules appends the rules for the keys that select AWS credentials.
func awsRules(rules ...rule) []rule {
	for _, key := range []string{"access_key_id", "session_token"} {
		rules = append(rules, rule{
			Key: key, When: all(usesNodeIdentity),
			Message: "a client cannot have both '" + NodeIdentity + "' and '" + key + "'", Hint: "remove one of them",
		})
	}
	return together("access_key_id", "secret_access_key", append(rules,
		rule{
			Key: "role_arn", When: all(unset("access_key_id")), Require: all(usesNodeIdentity),
			Message: "'role_arn' needs credentials to assume the role with",
			Hint:    "add 'access_key_id' and 'secret_access_key', or '" + NodeIdentity + "' = TRUE",
		},
		valid("external_id", set("role_arn"), "'external_id' is used only with 'role_arn'", "name the role, or remove the key"),
	)...)
}
