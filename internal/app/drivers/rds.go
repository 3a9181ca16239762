package drivers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/secret"
)

var (
	errRDSPassword = outrider.WithHint(errors.New("a password cannot be combined with IAM authentication"), "remove the password from the DSN, or remove the aws block")
	errRDSAddress  = outrider.WithHint(errors.New("IAM authentication requires exactly one TCP address"), "use the endpoint of the instance, cluster or proxy")
	errRDSUser     = outrider.WithHint(errors.New("IAM authentication requires a user name"), "add the user to the DSN")
	errRDSRegion   = outrider.WithHint(errors.New("IAM authentication requires a region, but the host name has none"), "set aws.region; for a global database, use the region of the current writer")
	errRDSTLS      = errors.New("IAM authentication requires TLS")
)

// rdsDSN is a DSN that is suitable for IAM authentication.
type rdsDSN struct {
	address, database, user string
	withPassword            func(string) string
}

// rdsLogin is a secret.Source of DSNs whose password is a new token.
type rdsLogin struct {
	sdk     driverkit.AWS
	aws     *config.AWSLogin
	region  string
	loaded  rdsDSN
	changes secret.Source // later versions of the DSN; nil if there are none
	parse   func(string) (rdsDSN, error)
}

// newRDSLogin checks dsn. It contacts no service.
func newRDSLogin(sdk driverkit.AWS, aws *config.AWSLogin, dsn string, changes secret.Source, parse func(string) (rdsDSN, error)) (secret.Source, error) {
	loaded, err := parse(dsn)
	if err != nil {
		return nil, err
	}
	region := cmp.Or(aws.Region, rdsRegion(loaded.address), os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	if region == "" {
		return nil, errRDSRegion
	}
	return &rdsLogin{sdk: sdk, aws: aws, region: region, loaded: loaded, changes: changes, parse: parse}, nil
}

// Current implements secret.Source.
func (l *rdsLogin) Current(ctx context.Context) (string, error) {
	dsn, err := l.latest(ctx)
	if err != nil {
		return "", err
	}
	token, err := l.sdk.RDSToken(ctx, l.aws, driverkit.RDSAccount{Address: dsn.address, Region: l.region, User: dsn.user})
	if err != nil {
		return "", err
	}
	return dsn.withPassword(token), nil
}

// latest ignores a DSN that names another database. A pool would ignore it too, and would then
// continue with its last token.
func (l *rdsLogin) latest(ctx context.Context) (rdsDSN, error) {
	if l.changes == nil {
		return l.loaded, nil
	}
	text, err := l.changes.Current(ctx)
	if err != nil {
		return rdsDSN{}, err
	}
	dsn, err := l.parse(text)
	if err == nil && (dsn.address != l.loaded.address || dsn.database != l.loaded.database) {
		return l.loaded, nil
	}
	return dsn, err
}

// regionLabel has the form of a region's name. The endpoint of a global database has "global" in its place.
const regionLabel = `([a-z]+(?:-[a-z]+)+-\d+)`

// rdsHost matches the endpoints of instances, clusters and proxies. In China, rds precedes the region.
var rdsHost = regexp.MustCompile(`\.` + regionLabel + `\.rds\.amazonaws\.com(?:\.cn)?\.?:\d+$|\.rds\.` + regionLabel + `\.amazonaws\.com\.cn\.?:\d+$`)

// rdsRegion returns the region in an address, or "".
func rdsRegion(address string) string {
	if m := rdsHost.FindStringSubmatch(strings.ToLower(address)); m != nil {
		return m[1] + m[2]
	}
	return ""
}

// postgresPassword finds a password in the DSN itself. The token replaces one from PGPASSWORD or .pgpass.
var postgresPassword = regexp.MustCompile(`^postgres(ql)?://[^/@?]*:[^/@?]+@|(^|[\s?&])password\s*=`)

func parsePostgresForRDS(dsn string) (rdsDSN, error) {
	c, err := pglogin.ParseDSN(dsn)
	if err != nil {
		return rdsDSN{}, err
	}
	network, _ := pgconn.NetworkAddress(c.Host, c.Port)
	oneAddress, encrypted := network == "tcp", c.TLSConfig != nil
	for _, f := range c.Fallbacks {
		oneAddress, encrypted = oneAddress && f.Host == c.Host && f.Port == c.Port, encrypted && f.TLSConfig != nil
	}
	switch {
	case postgresPassword.MatchString(dsn):
		return rdsDSN{}, errRDSPassword
	case !oneAddress:
		return rdsDSN{}, errRDSAddress
	case !encrypted:
		return rdsDSN{}, outrider.WithHint(errRDSTLS, "set sslmode=verify-full, and sslrootcert to the file with Amazon's RDS certificates")
	}
	return rdsDSN{address: net.JoinHostPort(c.Host, strconv.Itoa(int(c.Port))), database: cmp.Or(c.Database, c.User), user: c.User,
		withPassword: func(token string) string {
			if strings.HasPrefix(dsn, "postgres://") || strings.HasPrefix(dsn, "postgresql://") {
				return withParameter(dsn, "password", token)
			}
			return fmt.Sprintf("password='%s' %s", token, dsn) // a token has no quote or backslash
		}}, nil
}

func parseMySQLForRDS(dsn string) (rdsDSN, error) {
	c, err := mystore.ParseDSN(dsn)
	switch {
	case err != nil:
		return rdsDSN{}, err
	case c.Passwd != "":
		return rdsDSN{}, errRDSPassword
	case c.User == "":
		return rdsDSN{}, errRDSUser
	case c.Net != "tcp":
		return rdsDSN{}, errRDSAddress
	case c.TLS == nil || c.AllowFallbackToPlaintext:
		return rdsDSN{}, outrider.WithHint(errRDSTLS, "add a tls block whose ca_file has Amazon's RDS certificates")
	}
	return rdsDSN{address: c.Addr, database: c.DBName, user: c.User, withPassword: func(token string) string {
		u, _ := url.Parse(dsn) // ParseDSN has accepted it
		u.User = url.UserPassword(c.User, token)
		return u.String()
	}}, nil
}

// withParameter appends a parameter to a URL. It overrides an earlier one of the same name.
func withParameter(address, name, value string) string {
	address, separator := strings.TrimRight(address, "?&"), "?"
	if strings.Contains(address, "?") {
		separator = "&"
	}
	return address + separator + name + "=" + url.QueryEscape(value)
}

// explainLogin is Explain, except that it does not blame the password if a token was refused.
func explainLogin(s config.Source, err error) error {
	const mysqlAccessDenied = 1045
	pg, _ := errors.AsType[*pgconn.PgError](err)
	my, _ := errors.AsType[*mysql.MySQLError](err)
	if s.RDSLogin() != nil && (pg != nil && strings.HasPrefix(pg.Code, "28") || my != nil && my.Number == mysqlAccessDenied) {
		return outrider.WithHint(err, "the server refused the IAM token: check that IAM authentication is enabled for the database and the user, "+
			"that the policy allows rds-db:connect, that the DSN has the RDS endpoint, not an alias or a tunnel, "+
			"and for a global database, that aws.region is the region of the current writer; see docs/guides/aws.md")
	}
	return Explain(err)
}
