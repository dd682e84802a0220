/** Former names of faults, workloads and rules. `quorate sim` accepts them, so that existing commands keep working. */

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
  ['TXN-10', 'TXN-11 marker'],
  ['TXN-17', 'TXN-34 deferred'],
  ['TXN-30 in flight', 'TXN-16 in flight'],
  ['TXN-30 prepared', 'TXN-16 prepared'],
  ['TXN-33', 'TXN-5 own gather'],
  ['TXN-35', 'TXN-34 presumed'],
  ['TXN-36', 'TXN-1 commit'],
  ['TXN-39', 'TXN-31 first lock'],
  ['TXN-39 holders', 'TXN-31 holders'],
  ['TXN-40', 'TXN-34'],
  ['TXN-50', 'TXN-31 first lock'],
]);

/** Returns the current name for a former one. Any other name is returned unchanged. */
export function resolveAlias(name: string): string {
  return ALIASES.get(name) ?? name;
}
