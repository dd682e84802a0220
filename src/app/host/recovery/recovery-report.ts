/** Describes what a recovery would do and which data it may lose, for the operator who has to confirm it. */
import type { PlannedRange, RecoveryPlan } from '../../../../cluster/recover/plan.ts';
import { formatKey, spansOverlap } from '../../../../base/span.ts';
import { EPOCH_UNIX_MS, TICKS_PER_MS } from '../../../../base/timestamp.ts';
import { CATALOG_SPAN, tableSpan } from '../../../../base/kv/keyspace.ts';
import { addressOf } from '../../node/members.ts';

/** Maximum number of tables named for one range. The rest are only counted. */
const TABLES_MAX = 20;

/** Returns the lines of the report. `tables` maps table ids to names. */
export function recoveryReport(
  plan: RecoveryPlan,
  tables: Readonly<Record<string, string>>,
): readonly string[] {
  const { ranges, roster: membership, lost } = plan;
  const lossy = ranges.filter(({ isComplete }) => !isComplete);
  const stuck = ranges.filter(({ hasMajority }) => !hasMajority);
  const losses = [
    `${lossy.length} of them may be missing acknowledged writes:`,
    ...lossy.flatMap((range) => linesOf(range, tables)),
    'Transactions that wrote to these ranges may be only partly applied. After the recovery, run REINDEX TABLE on each',
    'of these tables, because its indexes may disagree with its rows. Then drop and add the foreign keys from and to',
    'these tables, to find rows whose referenced row is missing.',
  ];
  return [
    `surviving: ${membership.nodes.map(({ id }) => `node ${id}`).join(', ')}`,
    `lost, and to be removed permanently: ${lost.map((node) => `node ${node.id} (${addressOf(node)})`).join(', ') || 'none'}`,
    `${stuck.length} of ${ranges.length} ranges have no majority.`,
    ...(lossy.length === 0 ? ['The survivors have every acknowledged write.'] : losses),
  ];
}

function linesOf(range: PlannedRange, tables: Readonly<Record<string, string>>): readonly string[] {
  const { source, node, start, end } = range;
  const keys = `keys [${formatKey(start)}, ${formatKey(end)})`;
  const names = Object.entries(tables).flatMap(([id, name]) => {
    return spansOverlap(range, tableSpan(Number(id))) ? name : [];
  });
  const parts = [
    ...(spansOverlap(range, CATALOG_SPAN) ? ['the catalog (definitions, roles, sequences)'] : []),
    ...names.slice(0, TABLES_MAX),
    ...(names.length > TABLES_MAX ? [`${names.length - TABLES_MAX} more tables`] : []),
  ];
  const holds = parts.length === 0 ? [] : [`    contains: ${parts.join(', ')}`];
  if (source === undefined)
    return [`  ${keys}: no replica remains, ALL OF THESE ROWS ARE LOST`, ...holds];
  const time = new Date(EPOCH_UNIX_MS + source.lastTs / TICKS_PER_MS).toISOString();
  const what = `node ${node} has the writes up to ${time}; later writes are lost`;
  return [`  range ${source.descriptor.rangeId}, ${keys}: ${what}`, ...holds];
}
