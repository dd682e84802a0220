/** Lists the errors that clients have received, and the statements that have failed. */
import { ERROR_CLASSES, errorClassOf } from '../../../../base/error-classes.ts';
import type { FailuresReport } from '../../reports/activity-types.ts';
import { formatNumber } from '../parts/format.ts';
import { List } from '../parts/list.tsx';
import { DATABASE, LAST, STATEMENT, USER } from './fields.tsx';

export function ErrorLists({ report: { errors, failing } }: { report: FailuresReport }) {
  return (
    <>
      <List
        title="Errors in the last hour"
        none="No client has received an error."
        items={errors}
        sortBy="count"
        fields={[
          {
            name: 'error',
            text: ({ sqlState, isLogin }) => describe(sqlState) + (isLogin ? ', at login' : ''),
          },
          USER,
          DATABASE,
          { name: 'nodes', show: ({ nodes }) => nodes.join(', ') },
          { name: 'count', amount: ({ count }) => count, format: formatNumber },
          LAST,
        ]}
      />
      {failing.length > 0 && (
        <List
          title="Failing statements"
          none=""
          note="The counts run from the start of each node, or from the last reset of the Statements tab."
          items={failing}
          sortBy="last"
          fields={[
            STATEMENT,
            { name: 'last error', text: ({ sqlState }) => describe(sqlState) },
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

function describe(sqlState: string): string {
  return `${sqlState} ${ERROR_CLASSES[errorClassOf(sqlState)]}`;
}
