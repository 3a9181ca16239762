package sqldb

import "database/sql"

// TopologySQL returns the entries of a Topology. SHOW omits the variables that a server does not have.
const TopologySQL = `show global variables where variable_name in
	('version', 'innodb_read_only', 'wsrep_on', 'wsrep_provider', 'group_replication_group_name', 'group_replication_single_primary_mode',
	'group_replication_consistency', 'pxc_strict_mode')`

// Topology is what MySQL or MariaDB reports about itself and its cluster, by the name of the variable.
type Topology map[string]string

// ReadTopology runs TopologySQL.
func ReadTopology(q Querier) (Topology, error) {
	t := Topology{}
	return t, q.Rows(func(r *sql.Rows) error {
		var name, value string
		err := r.Scan(&name, &value)
		t[name] = value
		return err
	}, TopologySQL)
}

// IsGalera also recognizes Percona's, whose wsrep_on is not global.
func (t Topology) IsGalera() bool {
	return t["wsrep_provider"] != "" && t["wsrep_provider"] != "none" && t["wsrep_on"] != "OFF"
}

// InGroup reports whether the server is configured for Group Replication.
func (t Topology) InGroup() bool { return t["group_replication_group_name"] != "" }

// InMultiPrimaryGroup reports whether every member of the server's group accepts writes.
func (t Topology) InMultiPrimaryGroup() bool {
	return t.InGroup() && t["group_replication_single_primary_mode"] == "OFF"
}

// HasConsistencyLevels reports whether the server has group_replication_consistency, which MySQL 8.0.14 added.
func (t Topology) HasConsistencyLevels() bool { return t["group_replication_consistency"] != "" }

// RefusesLocks reports whether Percona XtraDB Cluster refuses GET_LOCK and LOCK TABLES.
func (t Topology) RefusesLocks() bool { return t["pxc_strict_mode"] == "ENFORCING" }
