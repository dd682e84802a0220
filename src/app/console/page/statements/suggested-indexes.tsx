/** The indexes that would save the most time, each with the evidence for it and a statement to copy. */
import { useRef, useState } from 'preact/hooks';
import type { IndexSuggestion, StatementsReport } from '../../reports/statements-types.ts';
import { Empty } from '../parts/empty.tsx';
import { counted, formatMs, formatNumber } from '../parts/format.ts';
import { Panel } from '../parts/panel.tsx';
import { Statement } from '../parts/statement.tsx';

const SHOWN_AT_FIRST = 3;

const HIDDEN = 'Hidden: any suggestions for the statements of other roles.';

export function SuggestedIndexes({
  suggestions,
  hidesOtherRoles,
}: Pick<StatementsReport, 'suggestions' | 'hidesOtherRoles'>) {
  const [showsAll, setShowsAll] = useState(false);
  const toggle = suggestions.length > SHOWN_AT_FIRST && (
    <button aria-expanded={showsAll} onClick={() => setShowsAll(!showsAll)}>
      {showsAll ? 'Show fewer' : `Show all ${suggestions.length}`}
    </button>
  );
  return (
    <Panel title="Suggested indexes" name="suggestions" tools={toggle}>
      {suggestions.length === 0 && (
        <Empty hidden={hidesOtherRoles ? HIDDEN : undefined}>
          No statement has scanned many rows that an index would have skipped.
        </Empty>
      )}
      {suggestions.length > 0 && hidesOtherRoles && <p class="faint">{HIDDEN}</p>}
      <ul>
        {suggestions.slice(0, showsAll ? undefined : SHOWN_AT_FIRST).map((each) => (
          <Suggestion key={`${each.database}\0${each.command}`} suggestion={each} />
        ))}
      </ul>
    </Panel>
  );
}

function Suggestion({ suggestion }: { readonly suggestion: IndexSuggestion }) {
  const { database, table, command, calls, totalMs, lastAgoMs, queries, queryCount } = suggestion;
  const perCall = (rows: number): string => formatNumber(Math.round(rows / calls));
  return (
    <li>
      <p>
        Table{' '}
        <b>
          <bdi>{table}</bdi>
        </b>{' '}
        in database{' '}
        <b>
          <bdi>{database}</bdi>
        </b>{' '}
        lacks an index. {counted(calls, 'call')} took <b>{formatMs(totalMs)}</b>, and read{' '}
        {perCall(suggestion.rowsRead)} rows each where about {perCall(suggestion.rowsNeeded)} would
        do.{' '}
        <span class="faint">
          The last was {formatMs(Math.max(1000, Math.round(lastAgoMs / 1000) * 1000))} ago.
        </span>
      </p>
      <Command command={command} />
      {queries.map((query) => (
        <p key={query} class="example faint">
          for <Statement query={query} />
        </p>
      ))}
      {queryCount > queries.length && <p class="faint">and {queryCount - queries.length} more</p>}
    </li>
  );
}

/** Browsers offer the clipboard only over HTTPS and on localhost. Elsewhere the button selects the text. */
export function Command({ command }: { readonly command: string }) {
  const code = useRef<HTMLElement>(null);
  const [outcome, setOutcome] = useState('');
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(`${command};`);
      setOutcome('Copied');
    } catch {
      if (code.current !== null) getSelection()?.selectAllChildren(code.current);
      setOutcome('Selected: copy it with the keyboard');
    }
  };
  return (
    <p class="index-command">
      <code ref={code}>{command};</code>
      <button onClick={() => void copy()}>Copy</button>
      <span class="faint" role="status">
        {outcome}
      </span>
    </p>
  );
}
