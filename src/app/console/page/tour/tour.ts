/** The tour's state and the user's actions: play a step, continue, stop, and close. Closing drops the tour's table. */
import { messageOf } from '../net/requests.ts';
import type { Login } from '../net/sql-session.ts';
import { SqlSession } from '../net/sql-session.ts';
import { newTableName } from './bank.ts';
import type { GuidePorts, Line } from './guide.ts';
import { playStep } from './play-step.ts';
import type { Step } from './steps.ts';

export interface TourState {
  readonly step: Step | undefined;
  /** `resting` means that the step is paused until the user continues. */
  readonly phase: 'closed' | 'needsNodes' | 'playing' | 'resting' | 'done' | 'broken';
  readonly lines: readonly Line[];
}

export const CLOSED: TourState = { step: undefined, phase: 'closed', lines: [] };

interface TourPorts extends Pick<GuidePorts, 'feed' | 'onChoose'> {
  readonly onChange: (change: Partial<TourState>) => void;
}

export class Tour {
  readonly #ports: TourPorts;
  #table: { readonly name: string; readonly login: Login } | undefined;
  #stopper = new AbortController();
  #goOn: (() => void) | undefined;

  constructor(ports: TourPorts) {
    this.#ports = ports;
  }

  async play(step: Step, login: Login): Promise<void> {
    const { feed, onChoose, onChange } = this.#ports;
    const table = (this.#table ??= { name: newTableName(), login });
    this.#stopper = new AbortController();
    onChange({ step, phase: 'playing', lines: [] });
    const isDone = await playStep(step, table.name, {
      feed,
      onChoose,
      login: table.login,
      signal: this.#stopper.signal,
      onLines: (lines) => onChange({ lines }),
      whenContinued: () => {
        onChange({ phase: 'resting' });
        return new Promise((resolve) => (this.#goOn = resolve));
      },
    });
    onChange({ phase: isDone ? 'done' : 'broken' });
  }

  goOn(): void {
    this.#ports.onChange({ phase: 'playing' });
    this.#goOn?.();
  }

  stop(): void {
    this.#stopper.abort();
  }

  async close(): Promise<void> {
    const { onChange, onChoose } = this.#ports;
    const table = this.#table;
    this.#table = undefined;
    onChange(CLOSED);
    if (table === undefined) return;
    onChoose([]);
    const problem = await drop(table.name, table.login).catch(messageOf);
    if (problem === undefined) return;
    const text = `Could not drop table ${table.name}: ${problem}`;
    onChange({ lines: [{ kind: 'failed', text }] });
  }
}

/** Drops the tour's table. Returns the error message if the statement fails. */
async function drop(table: string, login: Login): Promise<string | undefined> {
  const session = await SqlSession.open(login);
  try {
    return (await session.query(`DROP TABLE IF EXISTS ${table}`)).error?.message;
  } finally {
    session.close();
  }
}
