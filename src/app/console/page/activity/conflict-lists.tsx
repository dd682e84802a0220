/** Lists serialization conflicts by table and by statement. */
import type { FailuresReport, TableConflicts } from '../../reports/activity-types.ts';
import { formatNumber } from '../parts/format.ts';
import type { Field } from '../parts/list.tsx';
import { List } from '../parts/list.tsx';
import { DATABASE, LAST, STATEMENT, USER } from './fields.tsx';

const NONE = 'There have been no serialization conflicts.';

const PLACE: readonly Field<TableConflicts>[] = [
  { name: 'table', text: ({ table }) => table || '(unknown)' },
  DATABASE,
];
const COUNTS: readonly Field<TableConflicts>[] = [
  { name: 'failures', amount: ({ failures }) => failures, format: formatNumber },
  { name: 'retries', amount: ({ retries }) => retries, format: formatNumber },
  { name: 'waits', amount: ({ waits }) => waits, format: formatNumber },
  LAST,
];

export function ConflictLists({ report }: { report: FailuresReport }) {
  const { conflicts, conflictsByTable } = report;
  const note =
    'Failures reached a client as error 40001. Retries and waits only cost time. ' +
    'The counts run from the start of each node, or from pg_stat_reset_conflicts().';
  if (conflicts.length === 0) return <List title="Conflicts" none={NONE} items={[]} fields={[]} />;
  return (
    <>
      <List
        title="Conflicts by table"
        none={NONE}
        note={note}
        items={conflictsByTable}
        sortBy="failures"
        fields={[...PLACE, ...COUNTS]}
      />
      <List
        title="Conflicts by statement"
        none={NONE}
        note="Another transaction changed what these statements had read. An index on their conditions often avoids that."
        items={conflicts}
        sortBy="failures"
        fields={[STATEMENT, ...PLACE, USER, ...COUNTS]}
      />
    </>
  );
}
