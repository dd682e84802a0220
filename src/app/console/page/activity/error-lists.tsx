/** Lists the errors that clients have received, and the statements that have failed. */
import type { FailuresReport } from '../../reports/activity-types.ts';
import { hiddenRows } from '../parts/empty.tsx';
import { formatNumber, nodesInWords } from '../parts/format.ts';
import { List } from '../parts/list.tsx';
import { DATABASE, Details, LAST, STATEMENT, USER } from './fields.tsx';

export function ErrorLists({ report: { errors, failing, hidden } }: { report: FailuresReport }) {
  return (
    <>
      <List
        title="Errors in the last hour"
        none="No client has received an error."
        hidden={hiddenRows(hidden.errors, 'error group')}
        items={errors}
        sortBy="count"
        fields={[
          {
            name: 'error',
            text: (each) => describe(each) + (each.isLogin ? ', at login' : ''),
          },
          USER,
          DATABASE,
          { name: 'on', show: ({ nodes }) => nodesInWords(nodes) },
          { name: 'count', amount: ({ count }) => count, format: formatNumber },
          LAST,
        ]}
      />
      {failing.length + hidden.failing > 0 && (
        <List
          title="Failing statements"
          none=""
          note="The counts run from the start of each node, or from the last reset of the Statements tab."
          hidden={hiddenRows(hidden.failing, 'statement')}
          items={failing}
          keyOf={({ query, user, database }) => JSON.stringify([query, user, database])}
          details={({ query }) => <Details query={query} />}
          sortBy="last"
          fields={[
            STATEMENT,
            { name: 'last error', text: describe },
            USER,
            DATABASE,
            { name: 'failures', amount: ({ failures }) => failures, format: formatNumber },
            { name: 'successes', amount: ({ calls }) => calls, format: formatNumber },
            LAST,
          ]}
        />
      )}
    </>
  );
}

function describe({ sqlState, condition }: { sqlState: string; condition: string }): string {
  return `${sqlState} ${condition}`;
}
