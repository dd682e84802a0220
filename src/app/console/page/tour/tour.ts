/** The tour's state and the user's actions: play a step, continue, stop, and close. Closing drops the tour's table. */
import { messageOf } from '../net/requests.ts';
import type { Login } from '../net/sql-session.ts';
import { newTableName } from './bank.ts';
import type { GuidePorts, Line } from './guide.ts';
import type { Leftovers } from './leftovers.ts';
import { removeLeftovers, saveLeftovers, savedLeftovers } from './leftovers.ts';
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

interface TourTable {
  readonly name: string;
  readonly login: Login;
}

export class Tour {
  readonly #ports: TourPorts;
  #table: TourTable | undefined;
  #cleanUps: readonly string[] = [];
  #stopper = new AbortController();
  #goOn: (() => void) | undefined;

  constructor(ports: TourPorts) {
    this.#ports = ports;
    addEventListener('pagehide', () => {
      if (this.#table !== undefined) saveLeftovers(this.#leftoversOf(this.#table));
    });
  }

  async play(step: Step, login: Login): Promise<void> {
    const { feed, onChoose, onChange } = this.#ports;
    const table = (this.#table ??= { name: newTableName(), login });
    this.#stopper = new AbortController();
    onChange({ step, phase: 'playing', lines: [] });
    await this.removeEarlier(login);
    const isDone = await playStep(step, table.name, {
      feed,
      onChoose,
      login: table.login,
      signal: this.#stopper.signal,
      onLines: (lines) => onChange({ lines }),
      onCleanUps: (statements) => (this.#cleanUps = statements),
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
    const leftovers = this.#leftoversOf(table);
    this.#cleanUps = [];
    await this.#remove(leftovers, table.login);
  }

  /** Removes what the tours of closed or reloaded pages have left behind. */
  async removeEarlier(login: Login): Promise<void> {
    for (const each of savedLeftovers()) {
      if (each.table !== this.#table?.name) await this.#remove(each, login);
    }
  }

  #leftoversOf({ name, login }: TourTable): Leftovers {
    return { database: login.database, table: name, cleanUps: this.#cleanUps };
  }

  /** The leftovers are saved first, in case the page closes meanwhile. */
  async #remove(leftovers: Leftovers, login: Login): Promise<void> {
    saveLeftovers(leftovers);
    const problem = await removeLeftovers(leftovers, login).catch(messageOf);
    if (problem === undefined) return;
    const text = `Could not drop table ${leftovers.table}: ${problem}`;
    this.#ports.onChange({ lines: [{ kind: 'failed', text }] });
  }
}
