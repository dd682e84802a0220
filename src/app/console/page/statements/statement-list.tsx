/** The statements by total time. Each expands to its full text and its plan. */
import type { StatementSummary, StatementsReport } from '../../reports/statements-types.ts';
import { isCommit } from '../../reports/is-commit.ts';
import { hiddenRows } from '../parts/empty.tsx';
import { counted, formatMs, formatNumber } from '../parts/format.ts';
import { List } from '../parts/list.tsx';
import { Statement } from '../parts/statement.tsx';
import { Command } from './suggested-indexes.tsx';

interface Props {
  readonly report: StatementsReport;
  readonly isTotal: boolean;
}

const COMMIT_NOTE = ' – replicates the writes of all transaction blocks of this user';

export function StatementList({ report, isTotal }: Props) {
  const { statements, count, hiddenCount, totalMs: allMs } = report;
  const notes = [
    count - hiddenCount > statements.length &&
      `These are the top ${statements.length} of ${counted(count - hiddenCount, 'statement')}.`,
    statements.length > 0 &&
      'Work is computation at the gateway. Waiting is for locks, reservations, disks and other nodes. A trace in the SQL tab shows which.',
  ];
  return (
    <List
      title="Statements"
      none={isTotal ? 'No statement has run.' : 'No statement has run in the last five minutes.'}
      note={notes.filter(Boolean).join(' ')}
      hidden={hiddenRows(hiddenCount, 'statement')}
      items={statements}
      keyOf={({ key }) => key}
      sortBy="total time"
      details={(statement) => <Details statement={statement} />}
      fields={[
        {
          name: 'statement',
          text: ({ query }) => query,
          show: ({ query, commands, failures, lastCondition }) => (
            <>
              <Statement query={query} />
              {isCommit(query) && <span class="faint">{COMMIT_NOTE}</span>}
              {commands.length > 0 && <span class="lacks-index">index suggested</span>}
              {failures > 0 && lastCondition !== undefined && (
                <span class="bad"> last failure: {lastCondition}</span>
              )}
            </>
          ),
        },
        {
          name: 'total time',
          amount: ({ totalMs }) => totalMs,
          format: (ms) => (
            <>
              {formatMs(ms)}{' '}
              <span class="faint share">{Math.round((100 * ms) / (allMs || 1))}%</span>
            </>
          ),
        },
        { name: 'waiting', amount: ({ waitMs }) => waitMs, format: formatMs },
        {
          name: 'work',
          amount: ({ totalMs, waitMs }) => (waitMs === undefined ? undefined : totalMs - waitMs),
          format: formatMs,
        },
        { name: 'calls', amount: ({ calls }) => calls, format: formatNumber },
        { name: 'p50', amount: ({ p50Ms }) => p50Ms, format: formatMs },
        { name: 'p95', amount: ({ p95Ms }) => p95Ms, format: formatMs },
        { name: 'p99', amount: ({ p99Ms }) => p99Ms, format: formatMs },
        {
          name: 'read per row',
          amount: readPerRow,
          format: (ratio, { commands }) =>
            commands.length > 0 ? <b class="bad">{formatNumber(ratio)}</b> : formatNumber(ratio),
        },
        {
          name: 'failures',
          amount: ({ failures }) => failures,
          format: (failures) => (
            <span class={failures > 0 ? 'bad' : 'faint'}>{formatNumber(failures)}</span>
          ),
        },
        { name: 'database', text: ({ database }) => database },
        { name: 'user', text: ({ user }) => user },
      ]}
    />
  );
}

/** Rows read for each row returned or changed. A statement that returned none counts as one row for each execution. */
function readPerRow({ rowsRead, rows, calls, failures }: StatementSummary): number | undefined {
  return rowsRead === 0 ? undefined : rowsRead / (rows === 0 ? calls + failures : rows);
}

function Details({ statement }: { readonly statement: StatementSummary }) {
  const { query, queryId, plan, planChangedAgoMs, commands, rows, rowsRead, maxMs, lastSqlState } =
    statement;
  return (
    <div class="statement-details">
      <pre>{query}</pre>
      <p class="faint">
        Read {counted(rowsRead, 'row')}, and returned or changed {formatNumber(rows)}. The slowest
        execution took {formatMs(maxMs)}.
        {lastSqlState !== undefined &&
          ` The last failure was ${lastSqlState} ${statement.lastCondition ?? ''}.`}{' '}
        Query id {queryId}.
      </p>
      {isCommit(query) && (
        <p>
          A block’s writes are replicated when it commits, so their time appears here and not under
          its statements. The statistics do not tell blocks apart. To see what one commit waits for,
          press Trace in the <a href="#sql">SQL tab</a> and run the block there.
        </p>
      )}
      {statement.conflicts.length > 0 && (
        <h3>Statements of this user that caused serialization failures</h3>
      )}
      {statement.conflicts.map((each) => (
        <pre key={each.query}>
          {counted(each.failures, 'failure')}: {each.query}
        </pre>
      ))}
      {plan !== undefined && (
        <>
          <h3>
            Latest plan
            {planChangedAgoMs !== undefined && `, changed ${formatMs(planChangedAgoMs)} ago`}
          </h3>
          <pre class="plan" tabIndex={0}>
            {plan}
          </pre>
        </>
      )}
      {commands.length > 0 && <h3>Suggested</h3>}
      {commands.map((command) => (
        <Command key={command} command={command} />
      ))}
    </div>
  );
}
