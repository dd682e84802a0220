/** Partitions tables by tenant. Quorate keeps the partitions of one tenant together, with their indexes. */

/** Returns the statements that give each of the tenants 1 to `tenants` a partition of each table. */
export function createPartitions(tables: readonly string[], tenants: number): string[] {
  return Array.from({ length: tenants }, (_, i) => i + 1).flatMap((tenant) =>
    tables.map(
      (table) =>
        `create table ${partitionOf(table, tenant)} partition of ${table} for values in (${tenant})`,
    ),
  );
}

export function partitionOf(table: string, tenant: number): string {
  return `${table}_${tenant}`;
}
