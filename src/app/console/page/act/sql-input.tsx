/**
 * The SQL input field. Enter runs the query, and Shift+Enter starts a new line. The arrow keys on the first or last
 * line browse the history.
 */
import { useState } from 'preact/hooks';
import { hidePasswords } from '../../../../../base/hide-passwords.ts';

const HISTORY_MAX = 100;
const ROWS_MAX = 10;

export interface InputState {
  text: string;
  /** Earlier queries, newest first. */
  history: readonly string[];
  /** The position in the history, or -1 for new text. `draft` saves that text while the user browses. */
  at: number;
  draft: string;
}

interface Props {
  readonly state: InputState;
  readonly isRunning: boolean;
  readonly onRun: (sql: string) => void;
  readonly onCancel: () => void;
}

export function SqlInput({ state, isRunning, onRun, onCancel }: Props) {
  const [text, show] = useState(state.text);
  const setText = (next: string): void => show((state.text = next));
  const run = (sql: string): void => {
    if (isRunning || sql.trim() === '') return;
    const kept = hidePasswords(sql);
    const others = state.history.filter((each) => each !== kept);
    Object.assign(state, { history: [kept, ...others].slice(0, HISTORY_MAX), at: -1, draft: '' });
    setText('');
    onRun(sql);
  };
  const recall = (step: number): void => {
    const { history, at } = state;
    if (at + step < -1 || at + step >= history.length) return;
    if (at === -1) state.draft = text;
    state.at += step;
    setText(history[state.at] ?? state.draft);
  };
  const onKeyDown = (event: KeyboardEvent & { currentTarget: HTMLTextAreaElement }): void => {
    if (event.isComposing || event.shiftKey) return;
    const { value, selectionStart, selectionEnd } = event.currentTarget;
    if (event.key === 'Enter') run(value);
    else if (event.key === 'Escape' && isRunning) onCancel();
    else if (event.key === 'ArrowUp' && !value.slice(0, selectionStart).includes('\n')) recall(1);
    else if (event.key === 'ArrowDown' && !value.slice(selectionEnd).includes('\n')) recall(-1);
    else return;
    event.preventDefault();
  };
  return (
    <div class="sql-input">
      <textarea
        aria-label="SQL"
        placeholder="SHOW RANGES"
        title="Enter runs the statement, Shift+Enter adds a line, and ↑ recalls the previous statement"
        rows={Math.min(text.split('\n').length, ROWS_MAX)}
        spellcheck={false}
        autocapitalize="off"
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
        onKeyDown={onKeyDown}
      />
      <button class={isRunning ? '' : 'primary'} onClick={isRunning ? onCancel : () => run(text)}>
        {isRunning ? 'Cancel' : 'Run'}
      </button>
    </div>
  );
}
