/** The queries behind the views that show the state of subscriptions. */
import { SUBSCRIPTION_COLUMNS } from '../../functions/system/server-sets.ts';
import type { ViewQuery } from './view-query.ts';

const STATES = 'FROM pg_catalog.pg_stat_get_subscriptions() s';

function selected(names: readonly string[]): ViewQuery['columns'] {
  return Object.fromEntries(names.map((name) => [name, `s.${name}`]));
}

export const SUBSCRIPTION_QUERIES: Readonly<Record<string, ViewQuery>> = {
  pg_stat_subscription: {
    columns: {
      subid: 's.subid',
      subname: 's.name',
      // A worker is no session, but clients test this column to see whether it runs.
      pid: 'CASE WHEN s.is_connected THEN s.node END',
      ...selected(['received_lsn', 'last_msg_send_time', 'last_msg_receipt_time']),
      ...selected(['latest_end_lsn', 'latest_end_time']),
    },
    from: STATES,
  },
  pg_stat_subscription_stats: {
    columns: { subname: 's.name', ...selected(['subid', 'apply_error_count', 'sync_error_count']) },
    from: STATES,
  },
  quorate_subscriptions: {
    columns: selected(SUBSCRIPTION_COLUMNS.map((column) => column.replace(/:.*/, ''))),
    from: `${STATES} WHERE s.is_in_current_database`,
  },
};
