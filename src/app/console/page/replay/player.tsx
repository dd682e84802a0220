/** Shows a replay one step at a time, in the same way as the console shows a live cluster. It makes no requests. */
import { useState } from 'preact/hooks';
import type { EventDescription } from '../../cluster-snapshot.ts';
import type { StateTable, Replay, ReplayStep } from '../../replay.ts';
import { SnapshotView } from '../live/snapshot-view.tsx';
import { Panel } from '../parts/panel.tsx';
import { Controls } from './controls.tsx';
import { StepList } from './step-list.tsx';

/** Maximum number of the snapshot's own descriptions shown below the step's text. */
const DESCRIPTIONS_MAX = 2;

/** While `isShown` is false, the player keeps its position and ignores the keyboard. */
export function Player({ replay, isShown = true }: { replay: Replay; isShown?: boolean }) {
  const { title, about, violation, steps } = replay;
  const [at, setAt] = useState(0);
  const [chosen, setChosen] = useState(replay.chosen);
  const step = steps[at];
  if (step === undefined || !isShown) return null;
  const { picture: snapshot, boards } = step;
  const sentences = [descriptionOf(step), ...snapshot.sentences.slice(0, DESCRIPTIONS_MAX)];
  const hasTransactions = steps.some((each) => each.picture.transactions.length > 0);
  const tables = boards.map((board) => <StateTableView key={board.title} board={board} />);
  const isBlamed = step.mark === 'violation' && violation !== undefined;
  return (
    <div class={hasTransactions ? 'player' : 'player no-transactions'}>
      <h1>{title}</h1>
      <details class="about" open>
        <summary>About this replay</summary>
        {about.map((paragraph) => (
          <p key={paragraph}>{paragraph}</p>
        ))}
      </details>
      <Controls steps={steps} at={at} onGo={setAt} />
      <SnapshotView
        picture={{ ...snapshot, sentences }}
        chosen={chosen}
        {...(snapshot.ranges.length > 1 ? { onChoose: setChosen } : {})}
        underNodes={<StepList steps={steps} at={at} onGo={setAt} />}
        overLogs={
          isBlamed && (
            <>
              <Panel title="Violation" name="violation">
                <pre tabIndex={0}>{violation}</pre>
              </Panel>
              {tables}
            </>
          )
        }
        underLogs={!isBlamed && tables}
      />
    </div>
  );
}

function descriptionOf({ caption, mark }: ReplayStep): EventDescription {
  return { level: mark === undefined ? 'note' : 'trouble', text: caption, nodes: [] };
}

function StateTableView({ board: { title, columns, rows } }: { board: StateTable }) {
  return (
    <Panel title={title} name="board">
      {rows.length === 0 && <p class="empty">No entries.</p>}
      <table hidden={rows.length === 0}>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column} scope="col">
                {column}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, i) => (
            <tr key={i}>
              {row.map((cell, j) => (
                <td key={j}>{cell}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </Panel>
  );
}
