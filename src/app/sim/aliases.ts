/** Former names of faults and workloads. `quorate sim` accepts them, so that existing commands keep working. */

const ALIASES = new Map<string, string>([
  ['late news', 'slow inbound links'],
  ['unheard hand-over', 'transfer and isolate'],
  ['absence', 'suspend and isolate'],
  ['unheard commit', 'crash after commit'],
  ['leader ahead', 'isolate fast clock'],
  ['near horizon', 'short outcome horizon'],
  ['late births', 'delayed split election'],
  ['crowd', 'many-readers'],
  ['families', 'foreign-keys'],
  ['fresh', 'stale-reads'],
  ['holds', 'advisory-locks'],
  ['pasts', 'historical-reads'],
  ['streams', 'pipelining'],
  ['tills', 'deferred-updates'],
]);

/** Returns the current name for a former one. Any other name is returned unchanged. */
export function resolveAlias(name: string): string {
  return ALIASES.get(name) ?? name;
}
