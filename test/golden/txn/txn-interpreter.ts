/**
 * Interprets the commands of the transaction golden scripts on production nodes in a simulated cluster.
 *
 * Every script begins with `cluster`, which replicates the table `stock (item text PRIMARY KEY, n int)` on nodes 1, 2
 * and 3. The rows apple = 10 and banana = 10 are in range A, led by node 1. The rows pear = 10 and quince = 10 are in
 * range P, led by node 2. A message takes 10 ms, and disk I/O takes no time. A client connects to node 3, unless a
 * command such as `ann: connect 1` precedes its first statement.
 *
 *   cluster defer=0           like `cluster`, but every table counts as contended
 *   [default] cluster         like `cluster`, with all shortcuts, as a node runs by default
 *   [fast] cluster            like `cluster`, with the shortcuts in `COMMIT_SHORTCUTS`
 *   [sealed] cluster          like `cluster`, but the sessions do not ask for SERIALIZABLE, so their blocks are sealed
 *   ann:> SQL                 run a statement until it is answered and its follow-up work is done,
 *                             or until it is blocked and only a later command can unblock it
 *   ann: [send]> SQL          send a statement without letting time pass
 *   ann: [pipelined]> a; b    send several statements without waiting for their results
 *   until "A applies"         let time pass until a trace line contains this text
 *   wait 500                  let this many milliseconds pass
 *   crash 3                   kill a node, as with kill -9
 *   lose 3 2 ms=15            drop all messages from node 3 to node 2 for this long
 *   slow 3 2 ms=50            delay messages from node 3 to node 2 by this much, until `heal`
 *   clock 2 ahead=400         set the wall clock of node 2 this many milliseconds ahead
 *
 * With the tag [told], a command shows only the responses to clients. Each line begins with the milliseconds since the
 * command. Timestamps are shown as names: t1 < t2 < ...
 */
import type { Command, Interpreter, ScriptOptions } from '../../support/goldenscript.ts';
import { TxnTrace } from '../../support/txn-trace.ts';
import { nameTimestamps } from '../../support/txn-format.ts';
import { must } from '../../../base/assert.ts';
import { nodeId } from '../../../base/ids.ts';
import type { Shortcut } from '../../../base/shortcuts.ts';
import { CollectingSink } from '../../../src/app/sim/collecting-sink.ts';
import { SqlError } from '../../../sql/errors/sql-error.ts';
import type { Session } from '../../../sql/session/session-api.ts';
import { Setting } from '../../sim/setting.ts';

const MESSAGE_MS = 10;
/** A statement counts as blocked on a later command after this long without a new trace line. */
const QUIET_MS = 400;
/** How long `until` waits for its trace line. */
const TIMEOUT_MS = 60_000;
const GATEWAY = 3;

const SET_UP = [
  'CREATE TABLE stock (item text PRIMARY KEY, n int)',
  "INSERT INTO stock VALUES ('apple', 10), ('banana', 10), ('pear', 10), ('quince', 10)",
  "ALTER TABLE stock SPLIT AT VALUES ('p')",
];
const PLACES = ['ALTER RANGE 1 TRANSFER LEADER TO 1', 'ALTER RANGE 2 TRANSFER LEADER TO 2'];
/** Warm-up statements. They fill the range and plan caches before a script begins. */
const READ = 'SELECT * FROM stock';
const CHANGES = ['apple', 'pear'].flatMap((item) =>
  ['+', '-'].map((sign) => `UPDATE stock SET n = n ${sign} 0 WHERE item = '${item}'`),
);
/**
 * Number of warm-up runs. A leader rejects a statement that it sees for the first time, and the gateway then backs off
 * for a while.
 */
const CHANGE_TIMES = 5;
/** How far the wall clock of node 2 is ahead. */
const AHEAD_MS = 5;

/** Most scripts explain the protocol without these. */
const COMMIT_SHORTCUTS: readonly Shortcut[] = ['early-reply', 'covered-reads'];

export const TXN_SCRIPTS: ScriptOptions = { namesActors: true, finish: nameTimestamps };
/** Without these, a script shows every request and entry on its own. */
const PLAIN = ['batched-decisions', 'opening-round', 'presumed-checks', 'optimistic-locks'] as const;

export function txnInterpreter(): Interpreter {
  const made: { script?: TxnScript } = {};
  return async (command) => {
    if (command.name === 'cluster') {
      made.script = await TxnScript.start(command);
      return '';
    }
    if (made.script === undefined) throw command.error('the script must start with the "cluster" command');
    return made.script.run(command);
  };
}

interface Connected {
  readonly session: Session;
  readonly node: number;
  /** Prepared statements, by their texts. */
  readonly parsed: Set<string>;
  isWaiting: boolean;
}

class TxnScript {
  readonly #setting: Setting;
  readonly #trace: TxnTrace;
  readonly #clients = new Map<string, Connected>();
  /** An unexpected error from a running statement. It is rethrown to fail the script. */
  #failure: Error | undefined;

  static async start(command: Command): Promise<TxnScript> {
    const deferAfterWaits = command.number('defer', 16);
    const shortcutsOff = command.tag('default') ? [] : [...PLAIN, ...(command.tag('fast') ? [] : COMMIT_SHORTCUTS)];
    // Most scripts show a first run as if its statements were known to need no reservation.
    const contentionOff = command.tag('new') ? [] : (['new'] as const);
    const setting = await Setting.start(1, { deferAfterWaits, shortcutsOff, contentionOff });
    if (!command.tag('sealed')) setting.unsealed();
    const { world, cluster } = setting;
    const clients = await Promise.all(
      cluster.machines.map(({ id }) => world.settle(setting.connect(id))),
    );
    const [first] = clients;
    await setting.all(must(first), SET_UP);
    await world.run(1000);
    await setting.all(must(first), PLACES);
    // A new leader's clock starts ahead of the others, so let them catch up.
    await world.run(3000);
    cluster.net.faults = {
      lossRate: 0,
      duplicateRate: 0,
      delayMinMs: MESSAGE_MS,
      delayMaxMs: MESSAGE_MS,
    };
    cluster.at(2).clock.skewMs = AHEAD_MS;
    for (const client of clients) await setting.all(client, [READ]);
    const gateway = must(clients[GATEWAY - 1]);
    for (let i = 0; i < CHANGE_TIMES; i++) await setting.all(gateway, CHANGES);
    await world.run(100);
    return new TxnScript(setting);
  }

  private constructor(setting: Setting) {
    this.#setting = setting;
    this.#trace = new TxnTrace(setting.cluster);
  }

  async run(command: Command): Promise<string> {
    const { world, cluster } = this.#setting;
    const fromMs = world.nowMs;
    this.#trace.begin();
    const node = (): number => Number(command.next());
    switch (command.name) {
      case 'connect':
        await this.#connect(command.actor ?? '', node());
        break;
      case '>':
        await this.#statement(command);
        break;
      case 'until':
        await this.#until(command, command.next());
        break;
      case 'wait':
        await this.#pass(Number(command.next()), () => false);
        break;
      case 'crash':
        this.#crash(node());
        break;
      case 'lose':
        cluster.net.cut(nodeId(node()), nodeId(node()));
        await this.#pass(command.number('ms', 0), () => false);
        cluster.net.heal();
        break;
      case 'slow':
        cluster.net.clog(nodeId(node()), nodeId(node()), command.number('ms', 0));
        break;
      case 'clock':
        cluster.at(node()).clock.skewMs = command.number('ahead', 0);
        break;
      case 'heal':
        cluster.net.heal();
        break;
      default:
        throw command.unknown();
    }
    if (this.#failure !== undefined) throw this.#failure;
    const isReported = command.tag('told');
    return this.#trace.lines
      .filter(({ text }) => !isReported || /^\w+: /.test(text))
      .map(({ atMs, text }) => `${String(Math.round(atMs - fromMs)).padStart(4)}  ${text}`)
      .join('\n');
  }

  async #connect(name: string, node: number): Promise<Connected> {
    const { world } = this.#setting;
    const { session } = await world.settle(this.#setting.connect(node));
    const client = { session, node, parsed: new Set<string>(), isWaiting: false };
    this.#clients.set(name, client);
    return client;
  }

  async #statement(command: Command): Promise<void> {
    const name = command.actor ?? '';
    const client = this.#clients.get(name) ?? (await this.#connect(name, GATEWAY));
    if (client.isWaiting) throw command.error(`${name} is still waiting for its previous statement`);
    client.isWaiting = true;
    const text = command.text ?? '';
    const print = (line: string): void => this.#trace.print(`${name}: ${line}`);
    const isPipelined = command.tag('pipelined');
    const running = this.#trace.as(name, async () => {
      if (isPipelined) await pipeline(client, text.split('; '), print);
      else print(await answerTo(client.session, text));
      client.isWaiting = false;
    });
    running.catch((error: unknown) => (this.#failure = error as Error));
    if (!command.tag('send')) await this.#untilQuiet();
  }

  async #until(command: Command, text: string): Promise<void> {
    const isPrinted = (): boolean => this.#trace.lines.some((line) => line.text.includes(text));
    if (!(await this.#pass(TIMEOUT_MS, isPrinted))) throw command.error(`the trace never showed: ${text}`);
  }

  async #untilQuiet(): Promise<void> {
    const isDone = (): boolean =>
      !this.#trace.isBusy && [...this.#clients.values()].every(({ isWaiting }) => !isWaiting);
    let before = -1;
    while (before !== this.#trace.lines.length) {
      before = this.#trace.lines.length;
      if (await this.#pass(QUIET_MS, isDone)) return;
    }
  }

  #pass(ms: number, isDone: () => boolean): Promise<boolean> {
    return this.#setting.world.run(ms, () => {
      this.#trace.look();
      return isDone();
    });
  }

  #crash(id: number): void {
    this.#setting.cluster.crash(id);
    this.#trace.forget(id);
    for (const [name, client] of this.#clients) {
      if (client.node !== id) continue;
      this.#clients.delete(name);
      if (client.isWaiting) this.#trace.print(`${name}: the connection is lost`);
    }
  }
}

async function answerTo(session: Session, text: string): Promise<string> {
  const sink = new CollectingSink(() => session.format());
  try {
    await session.simpleQuery(text, sink);
  } catch (error) {
    return errorWords(error);
  }
  return resultWords(sink);
}

/** Sends the statements as a pipeline of prepared statements, each followed by a Sync. */
async function pipeline(
  { session, parsed }: Connected,
  texts: readonly string[],
  print: (text: string) => void,
): Promise<void> {
  for (const text of texts) {
    if (parsed.has(text)) continue;
    parsed.add(text);
    await session.parse(text, text, []);
  }
  const statements = texts.map((statement) => ({ statement, parameters: [] }));
  let sink: CollectingSink | undefined;
  await session.pipeline(statements, {
    begin: () => (sink = new CollectingSink(() => session.format())),
    end: (error) => {
      print(error === undefined ? resultWords(must(sink)) : errorWords(error));
      return true;
    },
  });
}

function errorWords(error: unknown): string {
  if (!(error instanceof SqlError)) throw error;
  return `ERROR ${error.sqlState} ${error.message}`;
}

/** Formats the rows of each result, or its command tag if it has no rows. */
function resultWords({ results }: CollectingSink): string {
  return results
    .map(({ rows, tag }) => (rows.length === 0 ? tag : rows.map((row) => row.join(' ')).join(', ')))
    .join('; ');
}
