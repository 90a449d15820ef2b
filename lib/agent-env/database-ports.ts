// Recognizes databases by their ports. Flyball reads none of their protocols.

/** The ports of PostgreSQL, PgBouncer, CockroachDB, MySQL, SQL Server, Oracle, Redis, Memcached, MongoDB and Cassandra. */
export const DATABASE_PORTS: ReadonlySet<number> = new Set([
  5432, 6432, 26_257, 3306, 1433, 1521, 6379, 11_211, 27_017, 9042,
]);

/** The section of the manual that says how to limit a database instead. */
export const DATABASES_PAGE = 'docs/guides/tools-and-approvals.md#databases';
