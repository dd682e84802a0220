/** Workloads that issue BACKUP statements, and check what the statements report. */
import { must } from '../../../../base/assert.ts';
import { TICKS_PER_MS, timestampOfUnixMs, type Timestamp } from '../../../../base/timestamp.ts';
import type { SimClient } from '../client.ts';
import { Violation, type Workload } from '../workload.ts';
import type { Coverage } from './coverage.ts';

/** The store is full, denies access or fails, or the statement meets an earlier one that is still running. */
const EXPECTED_ERRORS = ['53100', '42501', '58030', '55006', '57014'];

export interface BackupPlan {
  readonly coverage: Coverage;
  readonly key: string | undefined;
}

/** Converts a `timestamptz` in UTC. SQL has rounded it up to a microsecond. */
function timestampOf(text: string): Timestamp {
  const [, seconds, fraction = ''] = must(/^([^.+]+)\.?(\d*)\+00$/.exec(text) ?? undefined);
  // oxlint-disable-next-line no-restricted-globals -- parses a time, and does not read the clock
  const unixMs = Date.parse(`${seconds}Z`);
  const ticks = Math.ceil((Number(fraction.padEnd(6, '0')) * TICKS_PER_MS) / 1000);
  return (timestampOfUnixMs(unixMs) + ticks) as Timestamp;
}

/** Returns the kind of backup that was taken, or undefined if the statement failed. */
async function backUp(
  client: SimClient,
  { coverage, key }: BackupPlan,
  options: readonly string[],
): Promise<string | undefined> {
  const keep = `keep = '${coverage.keepMs} ms'`;
  const all = [...options, keep, ...(key === undefined ? [] : [`key = '${key}'`])];
  const text = `BACKUP TO '${coverage.location}' WITH (${all.join(', ')})`;
  const outcome = await client.single(text, EXPECTED_ERRORS);
  if (outcome.kind !== 'ok') return undefined;
  const { columns = [], rows } = outcome.value;
  const field = (name: string): string =>
    must(rows[0]?.[columns.findIndex((column) => column.name === name)] ?? undefined);
  await coverage.checkReported(timestampOf(field('restorable_to')), Math.ceil(TICKS_PER_MS / 1000));
  return field('kind');
}

/** Starts a continuous backup, and then makes it write segments and full backups more often than it would. */
export class ContinuousBackups implements Workload {
  readonly name = 'continuous backups';
  readonly clients = 1;
  isStarted = false;
  readonly #plan: BackupPlan;
  readonly #fullEveryMs: number;

  constructor(plan: BackupPlan, fullEveryMs: number) {
    this.#plan = plan;
    this.#fullEveryMs = fullEveryMs;
  }

  async setUp(): Promise<void> {}

  async start(client: SimClient): Promise<void> {
    const options = ['continuous', `full_every = '${this.#fullEveryMs} ms'`];
    if ((await backUp(client, this.#plan, options)) === undefined || this.isStarted) return;
    this.isStarted = true;
    this.#plan.coverage.isContinuous = true;
  }

  step: Workload['step'] = async (client, { random, pause }) => {
    const choice = random.next();
    if (!this.isStarted || choice < 0.1) await this.start(client);
    else await backUp(client, this.#plan, choice < 0.2 ? [] : ['incremental']);
    await pause(random.int(1, this.isStarted ? 4000 : 500));
  };
}

/** Takes full, standalone and incremental backups, and sometimes cancels the job. */
export function oneOffBackups(plan: BackupPlan): Workload {
  const { location } = plan.coverage;
  /** Whether the last statements have certainly left a chain that can be continued. */
  let hasChain = false;
  return {
    name: 'one-off backups',
    clients: 1,
    async setUp() {},
    async step(client, { random, pause }) {
      await pause(random.int(1, 5000));
      const hadChain = hasChain;
      hasChain = false;
      const choice = random.next();
      if (choice < 0.08) {
        await client.single(`CANCEL BACKUP '${location}'`, ['42704']);
        return;
      }
      const option = choice < 0.16 ? 'standalone' : choice < 0.3 ? undefined : 'incremental';
      const kind = await backUp(client, plan, option === undefined ? [] : [option]);
      if (hadChain && option === 'incremental' && kind === 'full')
        throw new Violation(`an incremental backup to "${location}" did not continue its chain`);
      hasChain = kind !== undefined && (hadChain || option !== 'standalone');
    },
  };
}
