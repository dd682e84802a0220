/**
 * A node's side of reloads and supervision. A reload that starts at a supervised node goes through the supervisor,
 * which reloads all nodes of the host (node-controls.ts). The node also answers the supervisor's pings, and reports a
 * warning while the supervisor is gone.
 */
import process from 'node:process';
import type { Logger } from '../../../../base/env/env.ts';
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import { SQLSTATE } from '../../../../sql/errors/sqlstate.ts';
import type { NodeConfig } from '../../node/config.ts';
import { IpcChannel } from './ipc-channel.ts';
import { Reloader } from './reloader.ts';
import type { ReloadFailure, ToNode, ToSupervisor } from './supervisor-messages.ts';
import {
  HOST_DIR,
  LAST_RULES_FILE,
  SUPERVISOR_TOPIC,
  describeFailures,
} from './supervisor-messages.ts';
import { acceptParentSignals } from '../../../../base/env/node/child-signals.ts';

/** The supervisor may finish an earlier reload first, so this exceeds twice `RELOAD_MAX_MS`. */
const SUPERVISOR_MAX_MS = 12_000;

const NO_SUPERVISOR =
  'its supervisor is not running, so crashed nodes stay down and any shared port is closed: ' +
  "run the supervisor's command again";

export class NodeControl {
  readonly reloader: Reloader;
  readonly #id: number;
  readonly #log: Logger;
  readonly #supervisor: IpcChannel<ToSupervisor, ToNode> | undefined;

  /**
   * Create this before any other channel to the supervisor, because Node.js delivers the messages that arrived earlier
   * only to the first listeners. Throws `ConfigError` if the rules are invalid.
   */
  constructor(dir: string, config: NodeConfig, log: Logger, isReady: () => boolean) {
    this.#id = config.nodeId;
    this.#log = log;
    const hostDir = process.send === undefined ? undefined : process.env[HOST_DIR];
    const lastFile = process.env[LAST_RULES_FILE];
    this.reloader = new Reloader({ dir, config, log, hostDir, lastFile });
    process.on('SIGHUP', () => void this.#onHangUp());
    acceptParentSignals();
    if (hostDir === undefined) return;
    this.#supervisor = new IpcChannel(process, SUPERVISOR_TOPIC, ({ kind }: ToNode) =>
      kind === 'ping' ? isReady() : this.reloader.reload(),
    );
    process.once('disconnect', () => log.warn({}, `node: ${NO_SUPERVISOR}`));
    process.channel?.unref();
    const { rulesFile } = this.reloader;
    void this.#supervisor.sendCall({ kind: 'started', rulesFile }, Infinity);
  }

  get warnings(): readonly string[] {
    const isOrphan = this.#supervisor?.isConnected === false;
    return [...(isOrphan ? [NO_SUPERVISOR] : []), ...this.reloader.warnings];
  }

  /** Resolves once every running node of the host has reloaded. Otherwise rejects with a `SqlError` that says where. */
  async reloadHost(): Promise<void> {
    const supervisor = this.#supervisor;
    const ofHost = await supervisor?.sendCall<readonly ReloadFailure[]>(
      { kind: 'reload' },
      SUPERVISOR_MAX_MS,
    );
    const failures = ofHost ?? (await this.#reloadAlone());
    if (failures.length > 0) throw errorOf(failures);
    if (ofHost !== undefined || supervisor === undefined) return;
    const state = supervisor.isConnected ? 'does not respond' : 'is not running';
    throw new SqlError(
      SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
      `could not reload the other nodes of this host: the supervisor of node ${this.#id} ${state}`,
      {
        detail: `Only node ${this.#id} has reloaded its configuration.`,
        hint: 'Restart or resume the supervisor, and repeat the reload.',
      },
    );
  }

  async #reloadAlone(): Promise<readonly ReloadFailure[]> {
    const { problem } = await this.reloader.reload();
    return problem === undefined ? [] : [{ node: this.#id, kind: 'file', cause: problem }];
  }

  async #onHangUp(): Promise<void> {
    try {
      await this.reloadHost();
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
      this.#log.error({ error: error.message }, 'node: the reload failed');
    }
  }
}

function errorOf(failures: readonly ReloadFailure[]): SqlError {
  const message = describeFailures(failures);
  if (failures.some(({ kind }) => kind === 'file')) {
    return new SqlError(SQLSTATE.CONFIG_FILE_ERROR, message, {
      detail: 'The previous contents of that file stay in force.',
      hint: 'Fix or restore the file, and repeat the reload.',
    });
  }
  return new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message, {
    detail: 'The other nodes of this host have reloaded their configuration.',
    hint: 'Repeat the reload when "quorate doctor" reports no problem with these nodes.',
  });
}
