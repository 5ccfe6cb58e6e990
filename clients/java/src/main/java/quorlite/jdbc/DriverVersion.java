package quorlite.jdbc;

/** The version in pom.xml. A test compares them. */
final class DriverVersion {
    static final int MAJOR = 0;
    static final int MINOR = 4;
    static final String TEXT = MAJOR + "." + MINOR + ".0";

    private DriverVersion() {}
}
