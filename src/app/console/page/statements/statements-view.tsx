/** The Statements tab: which statements take the most time, and which indexes they lack. */
import { useRef, useState } from 'preact/hooks';
import type { StatementsReport } from '../../reports/statements-types.ts';
import { messageOf, post } from '../net/requests.ts';
import { useReport } from '../net/use-report.ts';
import { formatMs } from '../parts/format.ts';
import { useChoice } from '../parts/location.ts';
import { ReportView } from '../parts/report-view.tsx';
import type { ViewProps } from '../view-props.ts';
import { StatementList } from './statement-list.tsx';
import { SuggestedIndexes } from './suggested-indexes.tsx';

const EVERY_MS = 5000;

export function StatementsView(view: ViewProps) {
  const [database, setDatabase] = useChoice('statements', 'database');
  const [span, setSpan] = useChoice('statements', 'window');
  const isTotal = span === 'total';
  const choices = new URLSearchParams({ window: isTotal ? 'total' : 'recent' });
  if (database !== undefined) choices.set('database', database);
  const report = useReport('statements', view, { everyMs: EVERY_MS, argument: String(choices) });
  return (
    <ReportView view={view} report={report}>
      {(data) => (
        <>
          <div class="tools statement-choices">
            <button aria-pressed={!isTotal} onClick={() => setSpan(undefined)}>
              Last 5 to 10 minutes
            </button>
            <button aria-pressed={isTotal} onClick={() => setSpan('total')}>
              Since start or reset
              {data.collectedMs !== undefined && ` (${formatMs(data.collectedMs)})`}
            </button>
            <DatabaseChoice report={data} database={database} onChange={setDatabase} />
            {data.mayReset && <Reset view={view} onDone={report.refresh} />}
          </div>
          {!data.isCollecting && (
            <p class="remark">
              Statistics are not collected, because <code>pg_stat_statements.track</code> is{' '}
              <code>none</code>.
            </p>
          )}
          <SuggestedIndexes {...data} />
          <StatementList report={data} isTotal={isTotal} />
        </>
      )}
    </ReportView>
  );
}

interface ChoiceProps {
  readonly report: StatementsReport;
  readonly database: string | undefined;
  readonly onChange: (database: string | undefined) => void;
}

function DatabaseChoice({ report, database, onChange }: ChoiceProps) {
  const names = new Set([...report.databases, ...(database === undefined ? [] : [database])]);
  return (
    <select
      aria-label="Database of the statements"
      value={database ?? ''}
      onChange={({ currentTarget: { value } }) => onChange(value === '' ? undefined : value)}
    >
      <option value="">All databases</option>
      {Array.from(names, (name) => (
        <option key={name} value={name}>
          {name}
        </option>
      ))}
    </select>
  );
}

function Reset({ view, onDone }: { readonly view: ViewProps; readonly onDone: () => void }) {
  const [isAsking, setAsking] = useState(false);
  const [failure, setFailure] = useState<string>();
  const toggle = useRef<HTMLButtonElement>(null);
  const reset = (): void => {
    toggle.current?.focus();
    setAsking(false);
    const sql = 'SELECT pg_catalog.pg_stat_reset_queries()';
    void view.sessions
      .use(async (id) => {
        let answer = await post('/console/api/session/query', { ...id, sql });
        while (answer.state === 'running') answer = await post('/console/api/session/wait', id);
        return answer.error?.message;
      })
      .catch(messageOf)
      .then((message) => {
        setFailure(message);
        onDone();
      });
  };
  return (
    <span class="tools reset">
      <span class="bad" role="status">
        {failure}
      </span>
      {isAsking && <button onClick={reset}>Discard the statistics of all databases</button>}
      <button ref={toggle} onClick={() => setAsking(!isAsking)}>
        {isAsking ? 'Keep them' : 'Reset'}
      </button>
    </span>
  );
}
