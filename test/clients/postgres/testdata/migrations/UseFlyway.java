// SPDX-License-Identifier: Apache-2.0

import org.flywaydb.core.Flyway;

// Applies the migrations that golang-migrate also reads, twice.
public class UseFlyway {
  public static void main(String[] arguments) {
    var env = System.getenv();
    var url = "jdbc:postgresql://" + env.get("PGHOST") + ":" + env.get("PGPORT") + "/" + env.get("PGDATABASE");
    var flyway = Flyway.configure().dataSource(url, env.get("PGUSER"), env.get("PGPASSWORD"))
        .locations("filesystem:migrations/sql")
        .sqlMigrationPrefix("").sqlMigrationSeparator("_").sqlMigrationSuffixes(".up.sql").load();
    System.out.println(flyway.migrate().migrationsExecuted + " " + flyway.migrate().migrationsExecuted);
  }
}
