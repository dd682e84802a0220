/** Shows a query typed at the SQL prompt and its response: rows as a table, or an error with its position and hint. */
import type { SqlProblem, StatementResult } from '../../api.ts';
import { LoginRefusal } from '../net/sql-session.ts';
import { DataTable } from '../parts/data-table.tsx';
import { counted, formatMs } from '../parts/format.ts';
import type { PromptAnswer } from './prompt-sessions.ts';
import { TraceDiagram, isTrace } from './trace-diagram.tsx';

export interface Exchange {
  readonly id: number;
  readonly node: number;
  readonly sql: string;
  /** Undefined while the query is running. A string explains why the request failed. */
  readonly answer?: PromptAnswer | LoginRefusal | string;
}

export function ExchangeView({ exchange: { node, sql, answer } }: { exchange: Exchange }) {
  const done = typeof answer === 'object' && 'results' in answer ? answer : undefined;
  return (
    <div class="exchange">
      <div class="asked">
        <pre>
          <Marked sql={sql} position={done?.error?.position} />
        </pre>
        <span class="faint">
          node {node}
          {answer === undefined && ' · running…'}
          {done && ` · ${formatMs(done.ms)}`}
        </span>
      </div>
      {typeof answer === 'string' && <p class="problem bad">{answer}</p>}
      {answer instanceof LoginRefusal && <Problem problem={answer.problem} isError />}
      {done?.isInNewSession === true && (
        <p class="faint">The previous session had ended, so this ran in a new session.</p>
      )}
      {done?.notices.map((notice, i) => (
        <Problem key={i} problem={notice} />
      ))}
      {done?.results.map((result, i) =>
        isTrace(result) ? (
          <TraceResult key={i} result={result} />
        ) : (
          <Result key={i} result={result} />
        ),
      )}
      {done?.error && <Problem problem={withBackslashHint(done.error, sql)} isError />}
    </div>
  );
}

function withBackslashHint(error: SqlProblem, sql: string): SqlProblem {
  if (error.code !== '42601' || Array.from(sql)[(error.position ?? 0) - 1] !== '\\') return error;
  const hint =
    'Backslash commands work in psql and in "quorate sql". Here, the Data tab lists the databases, tables and indexes.';
  return { ...error, hint };
}

/** Shows the SQL with the error position highlighted. The position counts code points, not UTF-16 code units. */
function Marked({ sql, position }: { sql: string; position: number | undefined }) {
  if (position === undefined) return <>{sql}</>;
  const before = Array.from(sql)
    .slice(0, position - 1)
    .join('');
  const rest = sql.slice(before.length);
  const [word = ''] = /^(?:[\p{L}\p{N}_]+|"[^"]*"|.)/su.exec(rest) ?? [];
  return (
    <>
      {before}
      <mark>{word || ' '}</mark>
      {rest.slice(word.length)}
    </>
  );
}

function Problem({ problem, isError = false }: { problem: SqlProblem; isError?: boolean }) {
  const { severity, code, message, detail, hint, position } = problem;
  return (
    <div class="problem">
      <p class={isError ? 'bad' : 'faint'}>
        <b>{isError ? `${severity} ${code}` : severity}</b> {message}
        {position !== undefined && ` (at character ${position})`}
      </p>
      {detail !== undefined && <p>{detail}</p>}
      {hint !== undefined && <p>Hint: {hint}</p>}
    </div>
  );
}

function TraceResult({ result }: { result: StatementResult }) {
  return (
    <>
      <TraceDiagram rows={result.rows} />
      <details>
        <summary>Rows</summary>
        <Result result={result} />
      </details>
    </>
  );
}

function Result({ result: { tag, columns, rows, rowsLeftOut } }: { result: StatementResult }) {
  const shown = rows.length === 0 ? 'none shown' : `showing the first ${rows.length}`;
  const cut =
    rowsLeftOut > 0 &&
    ` (${shown}, because the result is too large for the console: select less, or use psql)`;
  if (columns.length === 0)
    return (
      <p class="tag">
        {tag}
        {cut}
      </p>
    );
  const cells = rows.map((row) => row.map((value) => value ?? <i class="faint">null</i>));
  return (
    <>
      <DataTable label="Result rows" columns={columns} rows={cells} />
      <p class="tag">
        {counted(rows.length + rowsLeftOut, 'row')}
        {cut}
      </p>
    </>
  );
}
