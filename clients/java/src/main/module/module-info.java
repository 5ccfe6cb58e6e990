/** The JDBC driver for Quorlite. */
module quorlite.jdbc {
    requires transitive java.sql;
    requires jdk.net;

    exports quorlite.jdbc;

    provides java.sql.Driver with quorlite.jdbc.QuorliteDriver;
}
