/**
 * Holds a node's client authentication rules, and reloads them and the certificates from their files. A file that is
 * invalid or has disappeared changes nothing, so a reload never returns to the built-in rules.
 */
import type { Logger } from '../../../../base/env/env.ts';
import type { NodeCertificates } from '../../../../base/env/node/net/node-certificates.ts';
import type { WrittenRule } from '../../../../sql/session/session-api.ts';
import { ConfigError } from '../../node/config.ts';
import type { ListenConfig } from '../../node/listen-addresses.ts';
import type { QuorateNode } from '../../node/quorate-node.ts';
import type { AccessRules } from '../../pgwire/login/access-rules.ts';
import type { ReadRules } from './client-rules.ts';
import { readRules, rulesFileIn, writtenRules } from './client-rules.ts';
import type { ReloadResult } from './supervisor-messages.ts';

export interface ReloaderOptions {
  readonly dir: string;
  readonly config: ListenConfig;
  readonly log: Logger;
  /** The directory of the node's supervisor. A rules file there takes precedence over one in `dir`. */
  readonly hostDir: string | undefined;
  /** The rules file that the node's previous process used, if the supervisor knows one. */
  readonly lastFile: string | undefined;
}

export class Reloader {
  readonly #options: ReloaderOptions;
  #inForce: ReadRules;
  #problem: string | undefined;
  #node: Pick<QuorateNode, 'useRules'> | undefined;
  #certificates: Pick<NodeCertificates, 'reload'> | undefined;

  /** Reads the rules. Throws `ConfigError` if they are invalid. */
  constructor(options: ReloaderOptions) {
    this.#options = options;
    this.#inForce = readRules(options.dir, this.#configFor(options.lastFile));
    options.log.info(
      { file: this.rulesFile ?? 'none: using the built-in rules' },
      'sql: loaded the client authentication rules',
    );
  }

  get rules(): AccessRules {
    return this.#inForce.rules;
  }

  get rulesFile(): string | undefined {
    return this.#inForce.file;
  }

  get warnings(): readonly string[] {
    if (this.#problem === undefined) return [];
    return [`the last reload failed: ${this.#problem}; fix the file and reload again`];
  }

  /** Call this before the node listens. It gets the rules of any reload that happened while it was opened. */
  attach(
    node: Pick<QuorateNode, 'useRules'>,
    certificates: Pick<NodeCertificates, 'reload'> | undefined,
  ): void {
    this.#node = node;
    this.#certificates = certificates;
    node.useRules(this.rules);
  }

  /** Returns the rules that a reload would read. */
  written(): readonly WrittenRule[] {
    return writtenRules(this.#options.dir, this.#configFor(this.rulesFile));
  }

  async reload(): Promise<ReloadResult> {
    this.#reloadRules();
    const problems = [this.#problem, await this.#certificates?.reload()];
    const problem = problems.filter((each) => each !== undefined).join('; ');
    return { rulesFile: this.rulesFile, problem: problem === '' ? undefined : problem };
  }

  #reloadRules(): void {
    const { dir, log } = this.#options;
    try {
      this.#inForce = readRules(dir, this.#configFor(this.rulesFile));
      this.#problem = undefined;
      this.#node?.useRules(this.rules);
      log.info(
        { file: this.rulesFile, count: this.rules.rules.length },
        'sql: reloaded the client authentication rules',
      );
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      this.#problem = error.message.replace(/\n\s*/g, ' ');
      log.error(
        { error: error.message },
        'sql: invalid client authentication rules: keeping the previous ones',
      );
    }
  }

  /** Names the file as `--hba` would, which makes its absence an error. */
  #configFor(lastFile: string | undefined): ListenConfig {
    const { config, hostDir } = this.#options;
    const ofHost = hostDir === undefined ? undefined : rulesFileIn(hostDir);
    const hbaFile = config.settings.hbaFile ?? ofHost ?? lastFile;
    return { ...config, settings: { ...config.settings, hbaFile } };
  }
}
