/** Lists serialization conflicts by table and by statement. */
import type {
  FailuresReport,
  StatementConflicts,
  TableConflicts,
} from '../../reports/activity-types.ts';
import { hiddenRows } from '../parts/empty.tsx';
import { formatNumber } from '../parts/format.ts';
import type { Field } from '../parts/list.tsx';
import { List } from '../parts/list.tsx';
import { DATABASE, Details, LAST, STATEMENT, USER } from './fields.tsx';

const NONE = 'There have been no serialization conflicts.';

/** Keyed by the column `cause` of `pg_stat_conflicts`. */
const ADVICE: Readonly<Record<string, string>> = {
  data: 'Another transaction changed what this statement had read. An index on its conditions often avoids that.',
  catalog:
    'Another transaction changed a definition, a role or a privilege. Run schema changes one at a time.',
};

const PLACE: readonly Field<TableConflicts>[] = [
  {
    name: 'table',
    text: ({ table, cause }) => table || (cause === 'catalog' ? '(catalog)' : '(unknown)'),
  },
  DATABASE,
];
const CAUSE: Field<TableConflicts> = { name: 'cause', text: ({ cause }) => cause };
const COUNTS: readonly Field<TableConflicts>[] = [
  { name: 'failures', amount: ({ failures }) => failures, format: formatNumber },
  { name: 'retries', amount: ({ retries }) => retries, format: formatNumber },
  { name: 'waits', amount: ({ waits }) => waits, format: formatNumber },
  LAST,
];

function isLeaderChange({ cause }: TableConflicts): boolean {
  return cause === 'leader change';
}

function keyOf({ query, database, user, table, cause }: StatementConflicts): string {
  return JSON.stringify([query, database, user, table, cause]);
}

export function LeaderChangeList({ report }: { report: FailuresReport }) {
  const aborts = report.conflicts.filter(isLeaderChange);
  if (aborts.length === 0) return null;
  return (
    <List
      title="Aborts from leader changes"
      none=""
      note={
        <>
          No other transaction was involved: a range’s leader changed or did not answer in time, or
          the range was split or moved. Clients should retry. The <a href="#health">Health tab</a>{' '}
          reports recent elections and stalls.
        </>
      }
      items={aborts}
      keyOf={keyOf}
      details={({ query }) => <Details query={query} />}
      sortBy="failures"
      fields={[STATEMENT, DATABASE, USER, ...COUNTS.filter(({ name }) => name !== 'waits')]}
    />
  );
}

export function ConflictLists({ report }: { report: FailuresReport }) {
  const conflicts = report.conflicts.filter((each) => !isLeaderChange(each));
  const conflictsByTable = report.conflictsByTable.filter((each) => !isLeaderChange(each));
  const note =
    'Failures reached a client as error 40001. Retries and waits only cost time. ' +
    'The counts run from the start of each node, or from pg_stat_reset_conflicts().';
  const hidden = hiddenRows(report.hidden.conflicts, 'row');
  if (conflicts.length === 0)
    return <List title="Conflicts" none={NONE} hidden={hidden} items={[]} fields={[]} />;
  return (
    <>
      <List
        title="Conflicts by table"
        none={NONE}
        note={note}
        hidden={hidden}
        items={conflictsByTable}
        sortBy="failures"
        fields={[...PLACE, CAUSE, ...COUNTS]}
      />
      <List
        title="Conflicts by statement"
        none={NONE}
        note="Another transaction changed what these statements depended on. Details says what helps."
        hidden={hidden}
        items={conflicts}
        keyOf={keyOf}
        details={({ query, cause }) => <Details query={query}>{ADVICE[cause]}</Details>}
        sortBy="failures"
        fields={[STATEMENT, ...PLACE, USER, ...COUNTS]}
      />
    </>
  );
}
