/** The options of CREATE and ALTER SUBSCRIPTION, with PostgreSQL's checks and messages. */
import type { Subscription } from '../../catalog/roles/subscriptions.ts';
import { booleanOf } from '../../catalog/tables/view-options.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import {
  invalidParameterValue,
  invalidTextRepresentation,
  notSupported,
  syntaxError,
} from '../../errors/sql-error.ts';
import type { StorageParameter } from '../../parser/ast/ast-schema.ts';
import { parseLsn } from '../../catalog/replication/lsn.ts';
import { checkSlotName } from '../../catalog/replication/slot-errors.ts';

/** The options of ALTER SUBSCRIPTION ... SET. */
export const SETTABLE_OPTIONS = [
  'slot_name',
  'binary',
  'streaming',
  'synchronous_commit',
  'disable_on_error',
  'stop_lsn',
  'origin',
  'password_required',
  'run_as_owner',
  'two_phase',
  'failover',
] as const;

export const CREATE_OPTIONS = [
  ...SETTABLE_OPTIONS,
  'connect',
  'create_slot',
  'enabled',
  'copy_data',
] as const;

type OptionName = (typeof CREATE_OPTIONS)[number] | 'refresh' | 'lsn';

const COMMIT_LEVELS = ['local', 'remote_write', 'remote_apply', 'on', 'off'];

export class SubscriptionOptions {
  readonly #given = new Map<string, string | undefined>();

  constructor(
    editor: SchemaEditor,
    options: readonly StorageParameter[],
    allowed: readonly OptionName[],
  ) {
    for (const { name, value, position } of options) {
      if (!allowed.some((each) => each === name))
        throw syntaxError(`unrecognized subscription parameter: "${name}"`);
      editor.ports.at(position, () => {
        if (this.#given.has(name)) throw syntaxError('conflicting or redundant options');
      });
      this.#given.set(name, value);
    }
  }

  flag(name: OptionName): boolean | undefined {
    if (!this.#given.has(name)) return undefined;
    const value = this.#given.get(name) ?? 'true';
    if (/^(true|on|1|false|off|0)$/i.test(value)) return booleanOf(value);
    throw syntaxError(`${name} requires a Boolean value`);
  }

  /** Returns null for NONE. */
  lsn(name: 'lsn' | 'stop_lsn'): bigint | null | undefined {
    const text = this.#text(name);
    if (text === undefined) return undefined;
    if (text === 'none') return null;
    const lsn = parseLsn(text);
    if (lsn === undefined) throw invalidTextRepresentation('pg_lsn', text);
    if (lsn === 0n) throw invalidParameterValue(`invalid WAL location (LSN): ${text}`);
    return lsn;
  }

  /** Returns the subscription with the options in `SETTABLE_OPTIONS` applied. */
  appliedTo(before: Subscription): Subscription {
    this.#refuseUnsupported();
    const slotName = this.#text('slot_name');
    if (slotName !== undefined) checkSlotName(slotName);
    const stopLsn = this.lsn('stop_lsn');
    const isParallel = this.#given.get('streaming')?.toLowerCase() === 'parallel';
    return {
      ...before,
      slotName: slotName === 'none' ? undefined : (slotName ?? before.slotName),
      isBinary: this.flag('binary') ?? before.isBinary,
      isStreaming: isParallel || (this.flag('streaming') ?? before.isStreaming),
      synchronousCommit: this.#commitLevel() ?? before.synchronousCommit,
      disablesOnError: this.flag('disable_on_error') ?? before.disablesOnError,
      origin: this.#origin() ?? before.origin,
      stopLsn: stopLsn === null ? undefined : (stopLsn ?? before.stopLsn),
    };
  }

  #refuseUnsupported(): void {
    // These options protect against owners that are not superusers, so only their syntax is checked.
    this.flag('password_required');
    this.flag('run_as_owner');
    if (this.flag('two_phase') === true) {
      const hint = 'Without it, a prepared transaction is applied when it commits.';
      throw notSupported('the subscription option two_phase is not supported', hint);
    }
    if (this.flag('failover') === true) {
      const hint = 'Create the slot on the publisher with failover, and set create_slot = false.';
      throw notSupported('the subscription option failover is not supported', hint);
    }
  }

  #commitLevel(): string | undefined {
    const level = this.#text('synchronous_commit');
    if (level === undefined || COMMIT_LEVELS.includes(level.toLowerCase())) return level;
    if (/^(true|false|yes|no|1|0)$/i.test(level)) return level;
    throw invalidParameterValue(`invalid value for parameter "synchronous_commit": "${level}"`, {
      hint: `Available values: ${COMMIT_LEVELS.join(', ')}.`,
    });
  }

  #origin(): Subscription['origin'] | undefined {
    const given = this.#text('origin');
    const origin = given?.toLowerCase();
    if (origin === undefined || origin === 'any' || origin === 'none') return origin;
    throw invalidParameterValue(`unrecognized origin value: "${given}"`);
  }

  #text(name: OptionName): string | undefined {
    const value = this.#given.get(name);
    if (value !== undefined || !this.#given.has(name)) return value;
    throw syntaxError(`${name} requires a parameter`);
  }
}
