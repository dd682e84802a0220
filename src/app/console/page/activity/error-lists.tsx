/** Lists the errors that clients have received. */
import { ERROR_CLASSES, errorClassOf } from '../../../../base/error-classes.ts';
import type { ActivityReport, ClientErrors } from '../../reports/activity-types.ts';
import { formatMs, formatNumber } from '../parts/format.ts';
import { List } from '../parts/list.tsx';

export function ErrorLists({ activity: { errors } }: { activity: ActivityReport }) {
  return (
    <List
      title="Errors in the last hour"
      none="No client has received an error."
      items={errors}
      sortBy="count"
      fields={[
        { name: 'error', text: describe },
        { name: 'user', text: ({ user }) => user },
        { name: 'database', text: ({ database }) => database },
        { name: 'nodes', show: ({ nodes }) => nodes.join(', ') },
        { name: 'count', amount: ({ count }) => count, format: formatNumber },
        { name: 'last', amount: ({ lastMs }) => -lastMs, format: (ms) => `${formatMs(-ms)} ago` },
      ]}
    />
  );
}

function describe({ sqlState, isLogin }: ClientErrors): string {
  return `${sqlState} ${ERROR_CLASSES[errorClassOf(sqlState)]}${isLogin ? ', at login' : ''}`;
}
