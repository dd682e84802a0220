/**
 * Parses the commands of the replication protocol. They have a grammar of their own, without comments, and a message
 * contains one command. The commands for physical replication are refused here.
 */
import { SqlError, notSupported, syntaxError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { PluginOptions } from '../decoding/stream-api.ts';
import { parseLsn } from '../../catalog/replication/lsn.ts';
import {
  physicalReplicationRefused,
  twoPhaseRefused,
} from '../../catalog/replication/slot-errors.ts';

const SNAPSHOT_ACTIONS = ['export', 'nothing', 'use'] as const;

export interface CreateSlotCommand {
  readonly kind: 'CREATE_REPLICATION_SLOT';
  readonly name: string;
  readonly plugin: string;
  readonly isTemporary: boolean;
  readonly snapshot: (typeof SNAPSHOT_ACTIONS)[number];
}

export interface StartCommand {
  readonly kind: 'START_REPLICATION';
  readonly name: string;
  readonly position: bigint;
  readonly options: PluginOptions;
}

export type ReplicationCommand =
  | CreateSlotCommand
  | StartCommand
  | { readonly kind: 'IDENTIFY_SYSTEM' }
  | { readonly kind: 'DROP_REPLICATION_SLOT'; readonly name: string; readonly waits: boolean };

const COMMAND_LENGTH_MAX = 1 << 20;
const COMMAND =
  /^\s*(IDENTIFY_SYSTEM|(?:CREATE|DROP|ALTER|READ)_REPLICATION_SLOT|START_REPLICATION|BASE_BACKUP|TIMELINE_HISTORY|UPLOAD_MANIFEST)\b/i;
const TOKEN = /[0-9a-f]+\/[0-9a-f]+|[\w$\u0080-\uffff]+|(?:"[^"]*")+|(?:'[^']*')+|\S/gi;
const WORD = /^[a-z_\u0080-\uffff][^/]*$/i;

/** The options of PostgreSQL 14 and older, with their equivalents. */
const OLD_OPTIONS: ReadonlyMap<string, PluginOptions[number]> = new Map([
  ['export_snapshot', ['snapshot', 'export']],
  ['noexport_snapshot', ['snapshot', 'nothing']],
  ['use_snapshot', ['snapshot', 'use']],
  ['two_phase', ['two_phase', undefined]],
  ['reserve_wal', ['reserve_wal', undefined]],
]);

/** Any other text on a replication connection is SQL. That includes SHOW. */
export function isReplicationCommand(text: string): boolean {
  return COMMAND.test(text);
}

export function parseReplicationCommand(text: string): ReplicationCommand {
  if (text.length > COMMAND_LENGTH_MAX) {
    const message = `a replication command can have at most ${COMMAND_LENGTH_MAX} characters`;
    throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
  }
  const tokens = new Tokens(text);
  const command = parseCommand(tokens);
  tokens.accept(';');
  if (tokens.next !== undefined) throw tokens.unexpected();
  return command;
}

function parseCommand(tokens: Tokens): ReplicationCommand {
  const kind = tokens.identifier().toUpperCase();
  switch (kind) {
    case 'IDENTIFY_SYSTEM':
      return { kind };
    case 'CREATE_REPLICATION_SLOT':
      return parseCreate(tokens);
    case 'DROP_REPLICATION_SLOT':
      return { kind, name: tokens.identifier(), waits: tokens.accept('wait') };
    case 'START_REPLICATION':
      return parseStart(tokens);
    case 'ALTER_REPLICATION_SLOT':
      throw notSupported(
        `${kind} is not supported`,
        'Every slot survives the failure of a node, and there is no two-phase decoding.',
      );
    default:
      throw physicalReplicationRefused(kind);
  }
}

function parseCreate(tokens: Tokens): CreateSlotCommand {
  const name = tokens.identifier();
  const isTemporary = tokens.accept('temporary');
  if (tokens.accept('physical')) throw physicalReplicationRefused();
  tokens.expect('logical');
  const plugin = tokens.identifier();
  const options = tokens.next === '(' ? parseOptions(tokens) : parseOldOptions(tokens);
  let snapshot: CreateSlotCommand['snapshot'] = 'export';
  const seen = new Set<string>();
  for (const [option, value] of options) {
    if (seen.has(option) || option === 'reserve_wal')
      throw syntaxError('conflicting or redundant options');
    seen.add(option);
    if (option === 'snapshot') snapshot = snapshotAction(value);
    else if (option !== 'two_phase' && option !== 'failover')
      throw syntaxError(`unrecognized option: ${option}`);
    // FAILOVER needs no action, because every slot survives the failure of a node.
    else if (isOn(option, value) && option === 'two_phase') throw twoPhaseRefused();
  }
  return { kind: 'CREATE_REPLICATION_SLOT', name, plugin, isTemporary, snapshot };
}

function snapshotAction(value = ''): CreateSlotCommand['snapshot'] {
  const action = SNAPSHOT_ACTIONS.find((each) => each === value);
  if (action !== undefined) return action;
  const message = `unrecognized value for CREATE_REPLICATION_SLOT option "snapshot": "${value}"`;
  throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
}

function isOn(option: string, value = 'true'): boolean {
  if (/^(true|on|1)$/i.test(value)) return true;
  if (/^(false|off|0)$/i.test(value)) return false;
  throw syntaxError(`${option} requires a Boolean value`);
}

function parseStart(tokens: Tokens): StartCommand {
  const name = tokens.accept('slot') ? tokens.identifier() : undefined;
  if (tokens.accept('physical') || parseLsn(tokens.next ?? '') !== undefined)
    throw physicalReplicationRefused();
  if (name === undefined) throw tokens.unexpected();
  tokens.expect('logical');
  const position = parseLsn(tokens.next ?? '');
  if (position === undefined) throw tokens.unexpected();
  tokens.take();
  const options = tokens.next === '(' ? parseOptions(tokens) : [];
  return { kind: 'START_REPLICATION', name, position, options };
}

function parseOptions(tokens: Tokens): PluginOptions {
  const options: PluginOptions[number][] = [];
  tokens.expect('(');
  do options.push([tokens.identifier(), tokens.value()]);
  while (tokens.accept(','));
  tokens.expect(')');
  return options;
}

function parseOldOptions(tokens: Tokens): PluginOptions {
  const options: PluginOptions[number][] = [];
  for (let option; (option = OLD_OPTIONS.get(tokens.next?.toLowerCase() ?? '')); tokens.take())
    options.push(option);
  return options;
}

class Tokens {
  readonly #all: readonly string[];
  #at = 0;

  constructor(text: string) {
    this.#all = text.match(TOKEN) ?? [];
  }

  get next(): string | undefined {
    return this.#all[this.#at];
  }

  take(): string {
    return this.#all[this.#at++] ?? '';
  }

  accept(token: string): boolean {
    const isNext = this.next?.toLowerCase() === token;
    if (isNext) this.#at++;
    return isNext;
  }

  expect(token: string): void {
    if (!this.accept(token)) throw this.unexpected();
  }

  identifier(): string {
    if (WORD.test(this.next ?? '')) return this.take().toLowerCase();
    const quoted = this.#quoted('"');
    if (quoted === undefined) throw this.unexpected();
    return quoted;
  }

  /** Takes the value of an option, if it has one. */
  value(): string | undefined {
    if (this.next === ',' || this.next === ')') return undefined;
    return /^\d+$/.test(this.next ?? '') ? this.take() : (this.#quoted("'") ?? this.identifier());
  }

  unexpected(): SqlError {
    const place = this.next === undefined ? 'end of input' : `or near "${this.next}"`;
    return syntaxError(`syntax error at ${place}`);
  }

  #quoted(quote: string): string | undefined {
    if (this.next === quote) throw syntaxError('unterminated quoted string');
    if (this.next?.startsWith(quote) !== true) return undefined;
    return this.take()
      .slice(1, -1)
      .replaceAll(quote + quote, quote);
  }
}
