package dburl

import "testing"

func TestPrecedenceFollowsTheDriver(t *testing.T) {
	type properties = map[string]string
	for _, test := range []struct {
		JDBC
		want string
		tls  TLS
	}{
		{JDBC{URL: "jdbc:postgresql://h/d?sslmode=require&user=a", Properties: properties{"sslmode": "disable", "user": "b", "password": "p"}}, "postgresql://a:p@h/d?sslmode=require", TLSRequired},
		{JDBC{URL: "jdbc:postgresql://h/d?sslMode=disable", Properties: properties{"ssl": ""}}, "postgresql://h/d?sslmode=verify-full", TLSVerifyHost},
		{JDBC{URL: "jdbc:postgresql://h/d?sslMode=verify-ca"}, "postgresql://h/d?sslmode=verify-ca", TLSVerifyCA},
		{JDBC{URL: "jdbc:postgresql://h/d?currentSchema=s", SearchPath: "t", OmitSearchPath: true}, "postgresql://h/d", TLSPreferred},
		{JDBC{URL: "jdbc:mysql://h/d?useSSL=false", Properties: properties{"useSSL": "true", "requireSSL": "true"}}, "mysql://h/d?ssl-mode=REQUIRED", TLSRequired},
		{JDBC{URL: "jdbc:mysql://h/d?sslMode=DISABLED&user=a", Properties: properties{"sslMode": "VERIFY_IDENTITY", "user": "b"}}, "mysql://b@h/d?ssl-mode=VERIFY_IDENTITY", TLSVerifyHost},
		{JDBC{URL: "jdbc:mysql://h/d?useSsl=false"}, "mysql://h/d?ssl-mode=PREFERRED", TLSPreferred},
		{JDBC{URL: "jdbc:mysql://h/d?permitMysqlScheme&useSSL=true"}, "mysql://h/d?ssl-mode=VERIFY_IDENTITY", TLSVerifyHost},
		{JDBC{URL: "jdbc:mysql://h/d?permitMysqlScheme&useSSL=true", Driver: "MySQL Connector/J"}, "mysql://h/d?ssl-mode=REQUIRED", TLSRequired},
		{JDBC{URL: "jdbc:mysql://h/d?user=a&password=b+c", Driver: "MariaDB Connector/J"}, "mysql://a:b+c@h/d?ssl-mode=PREFERRED", TLSPreferred},
		{JDBC{URL: "jdbc:mariadb://h/d?sslmode=verify-ca", Properties: properties{"sslMode": "disable"}}, "mariadb://h/d?ssl-mode=verify-ca", TLSVerifyCA},
		{JDBC{URL: "jdbc:mariadb://h/d?sslMode=disable", Properties: properties{"useSsl": "true"}}, "mariadb://h/d?ssl-mode=VERIFY_IDENTITY", TLSVerifyHost},
		{JDBC{URL: "jdbc:mariadb://h/d?user=a", User: "own", Properties: properties{"wrapperPlugins": "failover,efm2"}}, "mariadb://own@h/d", TLSDisabled},
		{JDBC{URL: "jdbc:mariadb://h/d", Properties: properties{"wrapperPlugins": "failover,iam"}}, "", TLSDisabled},
		{JDBC{URL: "jdbc:mysql:replication://a,b/d?sslMode=REQUIRED"}, "", TLSRequired},
	} {
		if got, err := test.DSN(TLSFiles{}); got != test.want || test.TLS() != test.tls {
			t.Errorf("%s: got %s (%v), TLS %s", test.URL, got, err, test.TLS())
		}
	}
}

func TestAddressHasNoPassword(t *testing.T) {
	for url, want := range map[string]string{
		"jdbc:postgresql://a:1,b:2/d?password=secret":        "a:1,b:2/d",
		"jdbc:mysql://app:secret@a,app:secret@b/d":           "a,b/d",
		"jdbc:mysql://address=(host=a)(password=secret)/d":   "address=(host=a)()/d",
		"jdbc:mysql://(host=a,password=sec@ret,port=1)/d?x=": "(host=a,,port=1)/d",
	} {
		if got := (JDBC{URL: url}).Address(); got != want {
			t.Errorf("%s: got %s", url, got)
		}
	}
}
