package clientlogin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/logging"
	"github.com/twmb/franz-go/pkg/sasl"
	msk "github.com/twmb/franz-go/pkg/sasl/aws"
)

// IAM is the mechanism of Amazon MSK, which signs each login with AWS credentials.
const IAM = "AWS_MSK_IAM"

const (
	// sessionName is the default of Amazon's Java library. It must not vary, because MSK refuses another principal when a login is renewed.
	sessionName = "aws-msk-iam-auth"
	renewEarly  = 5 * time.Minute // before credentials expire, because a session on MSK ends with them
	rereadAfter = time.Minute     // for credentials that name no end, because their file may be replaced
)

// iam is the mechanism IAM. It gets credentials at the first login, and keeps them until they are due.
type iam struct {
	profile, region           string
	role, session, externalID string
	keyID, key, keyToken      string // with which the role is assumed; "" for the credential chain

	cache   *aws.CredentialsCache
	explain func(TokenFailure) error
}

func newIAM(s map[string]string, explain func(TokenFailure) error) (_ []sasl.Mechanism, err error) {
	m := &iam{profile: s["sasl.aws.profile"], region: s["sasl.aws.sts.region"], role: s["sasl.aws.role.arn"], session: s["sasl.aws.role.session.name"],
		externalID: s["sasl.aws.role.external.id"], keyID: s["sasl.aws.role.access.key.id"], explain: explain}
	if m.key, err = secret(s["sasl.aws.role.secret.access.key"]); err == nil {
		m.keyToken, err = secret(s["sasl.aws.role.session.token"])
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the secret: %w", err)
	case s["sasl.username"]+s["sasl.oauthbearer.client.id"]+s[extensionsKey] != "":
		return nil, settingErrorf("sasl.mechanism=%s takes no user, client id or extensions: the AWS credentials decide who logs in", IAM)
	case m.profile != "" && m.role != "": // Amazon's library would try the profile, and ignore the role
		return nil, settingErrorf("sasl.aws.profile (awsProfileName) and sasl.aws.role.arn (awsRoleArn) cannot be combined: put role_arn into the profile")
	case m.role == "" && m.session+m.externalID+m.keyID+m.key+m.keyToken != "":
		return nil, settingErrorf("sasl.aws.role.arn (awsRoleArn) is missing, so the other options of the role would have no effect")
	case m.keyID+m.key+m.keyToken != "" && (m.keyID == "" || m.key == ""):
		return nil, settingErrorf("sasl.aws.role.access.key.id (awsRoleAccessKeyId) and sasl.aws.role.secret.access.key (awsRoleSecretAccessKey) are both needed")
	}
	m.cache = aws.NewCredentialsCache(aws.CredentialsProviderFunc(m.retrieve))
	return []sasl.Mechanism{m}, nil
}

// Name implements sasl.Mechanism.
func (*iam) Name() string { return IAM }

// Authenticate implements sasl.Mechanism.
func (m *iam) Authenticate(ctx context.Context, address string) (sasl.Session, []byte, error) {
	keys, err := m.cache.Retrieve(ctx)
	if err != nil {
		return nil, nil, m.explain(TokenFailure{What: "get AWS credentials", Err: err, Cause: awsCause(err)})
	}
	auth := msk.Auth{AccessKey: keys.AccessKeyID, SecretKey: keys.SecretAccessKey, SessionToken: keys.SessionToken}
	session, first, err := auth.AsManagedStreamingIAMMechanism().Authenticate(ctx, address)
	if err != nil {
		return nil, nil, m.explain(TokenFailure{What: "sign the login", Err: err, Cause: fmt.Errorf("%w: set AWS_REGION", err)})
	}
	return session, first, nil
}

// retrieve reads the environment and AWS's files again. Unlike Amazon's Java library, it tries no other identity if a role fails.
func (m *iam) retrieve(ctx context.Context) (aws.Credentials, error) {
	ctx, cancel := context.WithTimeout(ctx, tokenTimeout) // the cache removes the caller's deadline
	defer cancel()
	options := []func(*config.LoadOptions) error{config.WithSharedConfigProfile(m.profile), config.WithRegion(m.region),
		config.WithDefaultRegion("aws-global"), config.WithLogger(logging.Nop{}),
		config.WithAssumeRoleCredentialOptions(func(o *stscreds.AssumeRoleOptions) { o.RoleSessionName = cmp.Or(o.RoleSessionName, sessionName) }),
		config.WithWebIdentityRoleCredentialOptions(func(o *stscreds.WebIdentityRoleOptions) { o.RoleSessionName = cmp.Or(o.RoleSessionName, sessionName) })}
	if m.keyID != "" {
		options = append(options, config.WithCredentialsProvider(credentials.NewStaticCredentialsProvider(m.keyID, m.key, m.keyToken)))
	}
	chain, err := config.LoadDefaultConfig(ctx, options...)
	if err != nil {
		return aws.Credentials{}, err
	}
	provider := chain.Credentials
	if m.role != "" {
		provider = stscreds.NewAssumeRoleProvider(sts.NewFromConfig(chain), m.role, func(o *stscreds.AssumeRoleOptions) {
			if o.RoleSessionName = cmp.Or(m.session, sessionName); m.externalID != "" {
				o.ExternalID = &m.externalID
			}
		})
	}
	keys, err := provider.Retrieve(ctx)
	if keys.Expires = keys.Expires.Add(-renewEarly); !keys.CanExpire {
		keys.CanExpire, keys.Expires = true, time.Now().Add(rereadAfter)
	}
	return keys, err
}

// awsCause describes an error of the credential chain for users.
func awsCause(err error) error {
	switch {
	case errors.As(err, new(*processcreds.ProviderError)): // its text may quote what the program printed
		return errors.New("the profile's credential_process failed, or printed no valid credentials")
	case strings.Contains(err.Error(), "no EC2 IMDS role found"): // the last link of the chain; the library has no type for it
		return errors.New("there are none in the environment or the profile, and no role of a container or an instance was found: " +
			"set AWS_PROFILE or AWS_ACCESS_KEY_ID, or attach a role")
	case errors.Is(err, context.DeadlineExceeded):
		return errors.New("no answer in time")
	}
	return err
}
