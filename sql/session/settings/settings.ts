/**
 * The settings of one session. Two maps hold the values that differ from the defaults: those in effect now, and those
 * that the session keeps after COMMIT. SET LOCAL changes only the first. Both maps are immutable, so a transaction or
 * savepoint can keep a reference to them for ROLLBACK to restore.
 */
import type { ServerVersion } from '../../catalog/system/server-version.ts';
import {
  VERSION_SETTING,
  serverVersionOf,
  serverVersionText,
} from '../../catalog/system/server-version.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { TextEncoding } from '../../types/text/encoding.ts';
import { UTF8, textEncoding } from '../../types/text/encoding.ts';
import type { FormatContext } from '../../types/format-context.ts';
import { denied } from '../../catalog/roles/denials.ts';
import { NO_ROLE, READ_ALL_SETTINGS } from '../../catalog/roles/roles-descriptor.ts';
import type { DistributionMode } from '../../plan/execution.ts';
import { ALL_SETTINGS, REPORTED_SETTINGS, settingDefinition } from './setting-definitions.ts';
import { durationMs, sizeBytes } from './setting-kinds.ts';
import type { ClientTimeouts } from '../session-api.ts';
import type { CurrentUser } from '../state/session-user.ts';
import { SessionUser, USER_SETTINGS, isUserSetting } from '../state/session-user.ts';
import { HIDDEN_SETTINGS, SUPERUSER_SETTINGS } from './superuser-settings.ts';
import { timeFormat } from './time-settings.ts';
import { TEMPORARY_SCHEMA } from '../../catalog/temporary/temporary-ids.ts';
import { parseSearchPath } from '../../parser/names/search-path.ts';
import { SessionMemory } from '../state/session-memory.ts';
import type { DatabaseLocale } from '../../catalog/roles/roles-descriptor.ts';
import { CONCURRENCY_MODE, refuseSessionMode } from '../../catalog/tables/concurrency-mode.ts';
import type { LockOptions } from '../../../base/kv/kv-txn.ts';
import { threshold } from '../../../base/thresholds.ts';

type Values = ReadonlyMap<string, string>;

/** A snapshot of the settings, for ROLLBACK to restore. */
export interface SettingsMark {
  readonly current: Values;
  readonly session: Values;
  readonly lastCustom: CustomName | undefined;
}

/** The defined custom settings as a linked list, newest first. */
interface CustomName {
  readonly name: string;
  readonly previous: CustomName | undefined;
}

/** The user and settings with which a statement runs. */
export interface SettingsContext {
  readonly current: Values;
  readonly config: SessionConfig;
  readonly definer: number | undefined;
}

/** Settings that the session itself reads, and that do not depend on the roles. */
export interface ParsedSettings {
  readonly serverVersion: ServerVersion;
  readonly hasStandardStrings: boolean;
  readonly statementTimeoutMs: number;
  readonly transactionTimeoutMs: number;
  readonly lockTimeoutMs: number;
  /** For the row locks that a change takes without a locking clause. */
  readonly implicitLock: LockOptions;
  /** 0 if the session takes no reservations. */
  readonly reservationTimeoutMs: number;
  readonly idleBlockerTimeoutMs: number;
  readonly idleBlockerSessionTimeoutMs: number;
  readonly idleInTransactionTimeoutMs: number;
  readonly idleSessionTimeoutMs: number;
  /** True if either of the idle timeouts is set. */
  readonly hasIdleTimeout: boolean;
  readonly timeouts: ClientTimeouts;
  readonly txnMaxBytes: number;
  readonly workMemBytes: number;
  readonly spreading: DistributionMode;
  /** The value of `pg_stat_statements.track`. */
  readonly tracking: 'none' | 'top' | 'all';
  readonly format: FormatContext;
  readonly encoding: TextEncoding;
  readonly minMessageLevel: string;
  readonly isDefaultReadOnly: boolean;
  readonly isReplayOn: boolean;
  readonly exemptsCopies: boolean;
  readonly hasHistoricalCopies: boolean;
  readonly isTracing: boolean;
  readonly rowPrograms: 'on' | 'off' | 'always';
  /** If false, a query that policies would filter fails instead. */
  readonly isRowSecurityOn: boolean;
  /**
   * True if `session_replication_role` is `replica`. Foreign keys are then not checked, and replica triggers fire
   * instead of ordinary ones.
   */
  readonly isReplica: boolean;
}

/** All settings that the session itself reads, resolved once per change of the settings or of the roles. */
export interface SessionConfig extends ParsedSettings {
  /**
   * The effective search path. Sessions with the same path and privileges share one array, whose identity is used to
   * validate cached plans.
   */
  readonly searchPath: readonly string[];
  /** The search path without the temporary schema, unless `search_path` names that schema explicitly. */
  readonly namedPath: readonly string[];
  readonly user: CurrentUser;
  /**
   * The role that the client acts as. A SECURITY DEFINER function does not change it. In a security-restricted
   * operation it is the owner, because the client has not chosen to run that code.
   */
  readonly clientUser: CurrentUser;
  /** The session user, which SET ROLE does not change. In a session without a role, it is `clientUser`. */
  readonly sessionUser: CurrentUser;
  /** The isolation level that the client or its defaults have asked for, if any. */
  readonly chosenIsolation: string | undefined;
}

const CUSTOM_NAME = /^[a-z_][a-z0-9_$]*(\.[a-z_][a-z0-9_$]*)+$/;
const CUSTOM_SETTINGS_MAX = 1000;
const ENTRY_BYTES = 48;
const NO_VALUES: Values = new Map();
/** Per-transaction settings. One that is not set takes its value from the matching `default_...` setting. */
const BLOCK_SETTINGS = ['transaction_isolation', 'transaction_read_only', 'transaction_deferrable'];
const FORMAT_SETTINGS = [
  'timezone',
  'datestyle',
  'intervalstyle',
  'extra_float_digits',
  'bytea_output',
];

export class Settings {
  /**
   * The part of `config` that is always up to date. The rest is resolved on first use, because a change of the roles
   * invalidates it in every session. Only this class assigns the field.
   */
  parsed: ParsedSettings;
  readonly #login: string;
  readonly #user: SessionUser;
  readonly #memory: SessionMemory;
  /** Bytes charged to the session's memory for the two maps. */
  #bytes = 0;
  /** Values of the server settings that this node determines. */
  readonly #serverValues: Values;
  #defaults: Values;
  #current: Values = new Map();
  #session: Values = new Map();
  #config: SessionConfig | undefined;
  #lastMark: SettingsMark | undefined;
  #hasTemporary = false;
  /**
   * Custom settings that have ever had a value. After a reset they read as empty instead of unknown. A name maps to
   * false if only a run that was rewound has set it.
   */
  readonly #customNames = new Map<string, boolean>();
  #lastCustom: CustomName | undefined;
  /** OID of the role that the running routine acts as, for SECURITY DEFINER. */
  #definer: number | undefined;
  /** The innermost security-restricted operation. See `enterRestricted`. */
  #restriction: { readonly object: object; readonly owner: number } | undefined;
  /** Caches, per routine, the settings of its last call and the caller's configuration that they were derived from. */
  readonly #entered = new WeakMap<
    object,
    { readonly outer: SessionConfig; readonly current: Values; readonly config: SessionConfig }
  >();
  /** Returns the locale of the session's database. */
  locale: () => DatabaseLocale | undefined = () => undefined;
  concurrencyMode: () => string = () => 'auto';
  /** Called whenever a reported setting changes. */
  onReported: (name: string, value: string) => void = () => undefined;

  constructor(
    login: string,
    ofServer: Values = new Map(),
    user = new SessionUser(login, undefined),
    memory = new SessionMemory(),
  ) {
    this.#memory = memory;
    this.#login = login;
    this.#defaults = new Map([['session_authorization', login]]);
    this.#user = user;
    this.#serverValues = ofServer;
    this.parsed = this.#parseAll();
  }

  /**
   * Sets the session's defaults, to which RESET returns. The client's startup `parameters` override `kept`, the
   * defaults of the node and the role.
   */
  setDefaults(parameters: ReadonlyMap<string, string>, kept: Values = new Map()): void {
    const defaults = new Map<string, string>([['session_authorization', this.#login]]);
    for (const [name, text] of kept) {
      if (name === CONCURRENCY_MODE) continue;
      try {
        defaults.set(name.toLowerCase(), this.#parse(name, text));
      } catch (error) {
        // A stored value that is no longer valid is ignored, so that it cannot prevent a login.
        if (!(error instanceof SqlError)) throw error;
      }
    }
    for (const [name, text] of parameters) {
      this.#requireSetPrivilege(name);
      defaults.set(name.toLowerCase(), this.#parse(name, text));
    }
    this.#defaults = defaults;
    this.parsed = this.#parseAll();
    this.#config = undefined;
  }

  /** Returns the value as SHOW prints it, or undefined for an unknown setting. */
  get(name: string): string | undefined {
    const key = name.toLowerCase();
    if (key === 'is_superuser') return this.config.user.isSuperuser ? 'on' : 'off';
    if (key === 'server_version')
      return serverVersionText(serverVersionOf(this.show(VERSION_SETTING)));
    if (key === 'server_version_num') return `${this.show(VERSION_SETTING)}0000`;
    if (key === 'lc_collate') return this.locale()?.collate ?? 'C';
    if (key === 'lc_ctype') return this.locale()?.ctype ?? 'C';
    if (key === CONCURRENCY_MODE) return this.concurrencyMode();
    if (key === 'role_oid') return String(this.config.user.oid);
    const own = this.#current.get(key) ?? this.#defaults.get(key) ?? this.#serverValues.get(key);
    if (own !== undefined) return own;
    if (BLOCK_SETTINGS.includes(key)) return this.get(`default_${key}`);
    const isCustom = this.#customNames.get(key) === true;
    return settingDefinition(key)?.defaultValue ?? (isCustom ? '' : undefined);
  }

  /** The isolation level that the client, its role or its database has chosen. Undefined if none has. */
  #chosenIsolation(): string | undefined {
    const chosen = (key: string): string | undefined =>
      this.#current.get(key) ?? this.#defaults.get(key);
    return chosen('transaction_isolation') ?? chosen('default_transaction_isolation');
  }

  show(name: string): string {
    const value = this.get(name);
    if (value === undefined) throw unrecognized(name);
    return value;
  }

  /** Returns whether the current user may read the setting. */
  isVisible(name: string): boolean {
    if (!HIDDEN_SETTINGS.has(name.toLowerCase())) return true;
    return this.#user.hasPrivilegesOf(this.config.user, READ_ALL_SETTINGS);
  }

  /** Returns a setting's value for the user. Fails with 42501 if the user may not read it. */
  examine(name: string): string | undefined {
    if (this.isVisible(name)) return this.get(name);
    const who = 'must be superuser or have privileges of pg_read_all_settings';
    throw denied(`${who} to examine "${name}"`);
  }

  all(): readonly (readonly [name: string, value: string, description: string])[] {
    return ALL_SETTINGS.filter(({ name }) => this.isVisible(name)).map(({ name, description }) => [
      name,
      this.show(name),
      description ?? '',
    ]);
  }

  /** Returns the flags of `pg_settings_get_flags` that are meaningful here, or undefined for an unknown setting. */
  flagsOf(name: string): readonly string[] | undefined {
    const key = name.toLowerCase();
    if (this.get(key) === undefined) return undefined;
    const isShown = ALL_SETTINGS.some((each) => each.name.toLowerCase() === key);
    const isKept = USER_SETTINGS.includes(key) || BLOCK_SETTINGS.includes(key);
    return [...(isKept ? ['NO_RESET_ALL'] : []), ...(isShown ? [] : ['NO_SHOW_ALL'])];
  }

  /** Returns the custom settings, `application_name`, the time zone and the output formats. */
  applicationValues(): readonly (readonly [string, string])[] {
    const custom = [...this.#customNames.keys()].filter((name) => this.get(name) !== undefined);
    return [...custom, 'application_name', ...FORMAT_SETTINGS].map((name) => [
      name,
      this.show(name),
    ]);
  }

  /** Returns the values that the client, its role or its database has chosen. */
  chosenValues(): ReadonlyMap<string, string> {
    return new Map([...this.#defaults, ...this.#current]);
  }

  reported(): readonly (readonly [string, string])[] {
    return REPORTED_SETTINGS.map(({ name }) => [name, this.show(name)]);
  }

  /** Changes a setting, or resets it to its default if `text` is undefined. */
  set(name: string, text: string | undefined, isLocal: boolean): void {
    const key = name.toLowerCase();
    this.#requireSetPrivilege(name);
    const value = this.#parse(name, text);
    // Changing the session authorization also resets SET ROLE.
    const replaced = (values: Values): Values => {
      const next = changed(values, key, value);
      return key === 'session_authorization' ? changed(next, 'role', undefined) : next;
    };
    const current = replaced(this.#current);
    const session = isLocal ? this.#session : replaced(this.#session);
    const more = bytesOf({ current, session }) - this.#bytes;
    if (more > 0) {
      this.#memory.takeOrThrow(more, 'a setting');
      this.#bytes += more;
    }
    this.#session = session;
    this.#change(current);
  }

  /**
   * Enters a routine that has its own settings or runs as the role `definer`. Returns the function that leaves it.
   * These changes are not reported to the client. The result is cached, so another call from the same settings is
   * cheap.
   */
  enter(
    routine: object,
    values: readonly (readonly [name: string, value: string])[],
    definer: number | undefined,
    restriction = this.#restriction,
  ): () => void {
    const outer = this.currentContext;
    const outerRestriction = this.#restriction;
    this.#restriction = restriction;
    this.#definer = definer ?? this.#definer;
    let inner = this.#entered.get(routine);
    if (inner?.outer !== outer.config) {
      const withValue = (all: Values, [name, value]: readonly [string, string]): Values =>
        changed(all, name.toLowerCase(), value);
      try {
        this.#current = values
          .map(([name, text]) => [name, this.#parse(name, text)] as const)
          .reduce(withValue, outer.current);
        // The user that the routine runs as must be allowed to change each of the routine's settings.
        const user = definer === undefined ? outer.config.user : this.#user.withOid('', definer);
        for (const [name] of values) this.#requireSetPrivilege(name, user);
      } catch (error) {
        this.#restriction = outerRestriction;
        this.#definer = outer.definer;
        this.#current = outer.current;
        throw error;
      }
      this.parsed = this.#parseAll();
      inner = { outer: outer.config, current: this.#current, config: this.#resolve() };
      this.#entered.set(routine, inner);
    }
    const { current, config } = inner;
    this.#current = current;
    this.parsed = this.#config = config;
    return () => {
      const isSame = this.#current === current && this.#config === config;
      this.#restriction = outerRestriction;
      this.#definer = outer.definer;
      this.#config = isSame ? outer.config : undefined;
      const asBefore = (all: Values, [name]: readonly [string, string]): Values => {
        const key = name.toLowerCase();
        // A value that the routine has set for the whole session stays in effect.
        const isSet = all.get(key) !== current.get(key) && all.get(key) === this.#session.get(key);
        return isSet ? all : changed(all, key, outer.current.get(key));
      };
      if (isSame) {
        this.#current = outer.current;
        this.parsed = outer.config;
      } else this.#change(values.reduce(asBefore, this.#current));
    };
  }

  get currentContext(): SettingsContext {
    return { current: this.#current, config: this.config, definer: this.#definer };
  }

  /**
   * Temporarily switches from a routine's user and settings to those of the calling statement. Returns the function
   * that switches back.
   */
  switchTo(context: SettingsContext): () => void {
    const inner = this.currentContext;
    this.#useContext(context);
    return () => this.#useContext(inner);
  }

  #useContext({ current, config, definer }: SettingsContext): void {
    this.#current = current;
    this.parsed = this.#config = config;
    this.#definer = definer;
  }

  /**
   * Starts a security-restricted operation that runs functions as `owner`, and returns the function that ends it.
   * Changes to settings are undone afterward, so the owner's code cannot affect the session.
   */
  enterRestricted(
    object: object,
    owner: number,
    values: readonly (readonly [name: string, value: string])[] = [],
  ): () => void {
    const mark = this.mark();
    const leave = this.enter(object, values, owner, { object, owner });
    return () => {
      leave();
      this.rewind(mark);
    };
  }

  /** The `object` of the innermost security-restricted operation. */
  get restrictedFor(): object | undefined {
    return this.#restriction?.object;
  }

  mustBeUnrestricted(what: string): void {
    if (this.#restriction !== undefined)
      throw denied(`cannot ${what} within security-restricted operation`);
  }

  /** Discards the resolved configuration after roles or privileges have changed. */
  renewUser(): void {
    this.#config = undefined;
  }

  /**
   * Notes that the session has temporary objects. The temporary schema is then searched first, unless `search_path`
   * places it explicitly.
   */
  useTemporary(): void {
    this.#hasTemporary = true;
    this.#config = undefined;
  }

  /** Validates a value that is stored for a role, a database or a routine, without applying it. */
  check(name: string, text: string | undefined): void {
    if (name !== CONCURRENCY_MODE) this.#requireSetPrivilege(name);
    const value = this.#parse(name, text);
    // A default would also apply to pg_dump, which would misread the literals in deparsed definitions.
    if (value === 'off' && name.toLowerCase() === 'standard_conforming_strings') {
      throw notSupported(
        'standard_conforming_strings cannot be turned off for a role, a database or a routine',
        'Use SET, or an option of the connection.',
      );
    }
  }

  /** Runs RESET ALL, which keeps `role`, `session_authorization` and the transaction modes. */
  resetAll(): void {
    const kept = (values: Values, names: readonly string[]): Values =>
      new Map([...values].filter(([name]) => names.includes(name)));
    this.#session = kept(this.#session, USER_SETTINGS);
    this.#change(kept(this.#current, [...USER_SETTINGS, ...BLOCK_SETTINGS]));
  }

  mark(): SettingsMark {
    const last = this.#lastMark;
    if (
      last?.current === this.#current &&
      last.session === this.#session &&
      last.lastCustom === this.#lastCustom
    )
      return last;
    return (this.#lastMark = {
      current: this.#current,
      session: this.#session,
      lastCustom: this.#lastCustom,
    });
  }

  rollbackTo(mark: SettingsMark): void {
    this.#session = mark.session;
    this.#change(mark.current);
  }

  /** Like `rollbackTo`, but also restores which custom settings are defined. A rollback does not forget those. */
  rewind(mark: SettingsMark): void {
    this.rollbackTo(mark);
    if (mark.lastCustom === this.#lastCustom) return;
    for (const name of this.#customNames.keys()) this.#customNames.set(name, false);
    this.#lastCustom = mark.lastCustom;
    for (let each = mark.lastCustom; each; each = each.previous)
      this.#customNames.set(each.name, true);
  }

  /** Discards the values of SET LOCAL after the transaction has committed. */
  endBlock(): void {
    if (this.#current !== this.#session) this.#change(this.#session);
  }

  get config(): SessionConfig {
    this.#config ??= this.#resolve();
    return this.#config;
  }

  #requireSetPrivilege(name: string, user?: CurrentUser): void {
    refuseSessionMode(name);
    if (this.#definer !== undefined && isUserSetting(name.toLowerCase())) {
      throw denied(`cannot set parameter "${name}" within security-definer function`);
    }
    if (!SUPERUSER_SETTINGS.has(name.toLowerCase()) || (user ?? this.config.user).isSuperuser)
      return;
    throw denied(`permission denied to set parameter "${name}"`);
  }

  #parse(name: string, text: string): string;
  #parse(name: string, text: string | undefined): string | undefined;
  #parse(name: string, text: string | undefined): string | undefined {
    const key = name.toLowerCase();
    const definition = settingDefinition(key);
    if (definition === undefined) {
      if (!CUSTOM_NAME.test(key)) throw unrecognized(name);
      if (text !== undefined) this.#addCustomName(key);
      return text;
    }
    if (definition.fixed !== undefined) {
      throw new SqlError(
        SQLSTATE.CANT_CHANGE_RUNTIME_PARAM,
        `parameter "${definition.name}" cannot be changed${definition.fixed}`,
      );
    }
    if (text === undefined) return undefined;
    if (isUserSetting(key))
      this.#user.checkUserSwitch(key, text, this.show('session_authorization'));
    return definition.parse(text, definition.name, this.show(definition.name));
  }

  #addCustomName(name: string): void {
    const isDefined = this.#customNames.get(name);
    if (isDefined === true) return;
    if (isDefined === undefined) this.#takeRoomFor(name);
    this.#customNames.set(name, true);
    this.#lastCustom = { name, previous: this.#lastCustom };
  }

  #takeRoomFor(name: string): void {
    if (this.#customNames.size >= CUSTOM_SETTINGS_MAX) {
      throw new SqlError(SQLSTATE.CONFIGURATION_LIMIT_EXCEEDED, 'too many settings', {
        detail: `A session can define at most ${CUSTOM_SETTINGS_MAX} custom settings.`,
      });
    }
    this.#memory.takeOrThrow(ENTRY_BYTES + name.length, 'a setting');
  }

  /**
   * Updates the memory charged for the settings. Never fails: values restored by a rollback stay uncounted if there is
   * no memory for them.
   */
  #recount(current: Values): void {
    const more = bytesOf({ current, session: this.#session }) - this.#bytes;
    if (more < 0) this.#memory.giveBack(-more);
    if (more < 0 || this.#memory.take(more)) this.#bytes += more;
  }

  #change(next: Values): void {
    const before = this.#current;
    if (before === next) return;
    this.#recount(next);
    if (hasSameSessionValues(before, next)) {
      this.#current = next;
      // Caches notice a change by the identity of the configuration. Spreading a copy would create a new hidden class.
      this.#config &&= Object.assign({}, this.#config, {
        chosenIsolation: this.#chosenIsolation(),
      });
      return;
    }
    const beforeValues = new Map(this.reported());
    this.#current = next;
    this.parsed = this.#parseAll();
    this.#config = undefined;
    for (const [name, value] of this.reported()) {
      if (beforeValues.get(name) !== value) this.onReported(name, value);
    }
  }

  #resolve(): SessionConfig {
    const authorization = this.show('session_authorization');
    const owner = this.#restriction && this.#user.withOid('', this.#restriction.owner);
    const clientUser = owner ?? this.#user.current(authorization, this.show('role'));
    const login = this.#user.session(authorization);
    const user = this.#definer === undefined ? clientUser : this.#user.withOid('', this.#definer);
    const path = [...new Set(parseSearchPath(this.show('search_path'), user.name))];
    const namedPath = this.#user.usable(user, path);
    const isImplied = this.#hasTemporary && !path.includes(TEMPORARY_SCHEMA);
    const searchPath = isImplied ? [TEMPORARY_SCHEMA, ...namedPath] : namedPath;
    const { isRowSecurityOn, serverVersion } = this.parsed;
    return Object.assign({}, this.parsed, {
      user,
      clientUser,
      sessionUser: login.oid === NO_ROLE ? clientUser : login,
      searchPath: sharedPath(
        searchPath,
        { user, isRowSecurityOn, serverVersion },
        this.#hasTemporary,
      ),
      namedPath,
      chosenIsolation: this.#chosenIsolation(),
    });
  }

  #parseAll(): ParsedSettings {
    const lockTimeoutMs = durationMs(this.show('lock_timeout'));
    const idleInTransactionTimeoutMs = durationMs(this.show('idle_in_transaction_session_timeout'));
    const idleSessionTimeoutMs = durationMs(this.show('idle_session_timeout'));
    return {
      serverVersion: serverVersionOf(this.show(VERSION_SETTING)),
      hasStandardStrings: this.show('standard_conforming_strings') === 'on',
      statementTimeoutMs: durationMs(this.show('statement_timeout')),
      transactionTimeoutMs: durationMs(this.show('transaction_timeout')),
      lockTimeoutMs,
      implicitLock: {
        strength: 'update',
        wait: 'block',
        timeoutMs: lockTimeoutMs,
        isImplicit: true,
      },
      reservationTimeoutMs:
        this.show('read_reservations') === 'on' ? durationMs(this.show('reservation_timeout')) : 0,
      idleBlockerTimeoutMs: durationMs(this.show('idle_blocker_timeout')),
      idleBlockerSessionTimeoutMs: durationMs(this.show('idle_blocker_session_timeout')),
      idleInTransactionTimeoutMs,
      idleSessionTimeoutMs,
      hasIdleTimeout: idleInTransactionTimeoutMs !== 0 || idleSessionTimeoutMs !== 0,
      timeouts: {
        takeMs: durationMs(this.show('tcp_user_timeout')),
        keepaliveIdleMs: Number(this.show('tcp_keepalives_idle')) * 1000,
        checkMs: durationMs(this.show('client_connection_check_interval')),
      },
      txnMaxBytes: sizeBytes(this.show('txn_max_bytes')),
      workMemBytes: sizeBytes(this.show('work_mem')),
      spreading: distributionModeOf((name) => this.show(name)),
      tracking: this.show('pg_stat_statements.track') as ParsedSettings['tracking'],
      format: sharedFormat({
        ...timeFormat((name) => this.show(name)),
        extraFloatDigits: Number(this.show('extra_float_digits')),
        byteaOutput: this.show('bytea_output') === 'escape' ? 'escape' : 'hex',
      }),
      encoding: textEncoding(this.show('client_encoding')) ?? UTF8,
      minMessageLevel: this.show('client_min_messages'),
      isDefaultReadOnly: this.show('default_transaction_read_only') === 'on',
      rowPrograms: this.show('row_programs') as ParsedSettings['rowPrograms'],
      hasHistoricalCopies: this.show('historical_copies') === 'on',
      exemptsCopies: this.show('backdate_commits') === 'on',
      isTracing: this.show('transaction_trace') === 'on',
      isReplayOn: this.show('transaction_replay') === 'on',
      isRowSecurityOn: this.show('row_security') === 'on',
      isReplica: this.show('session_replication_role') === 'replica',
    };
  }
}

/** The latest formats, newest first. A session has the default one until its startup parameters are applied. */
let lastFormats: readonly FormatContext[] = [];

/**
 * Returns a shared object for sessions with the same format settings, which is nearly all of them. Row encoders are
 * built once per such object.
 */
function sharedFormat(format: FormatContext): FormatContext {
  const known = lastFormats.find(
    (each) =>
      each.timeZone === format.timeZone &&
      each.dateStyle === format.dateStyle &&
      each.dateOrder === format.dateOrder &&
      each.intervalStyle === format.intervalStyle &&
      each.extraFloatDigits === format.extraFloatDigits &&
      each.byteaOutput === format.byteaOutput,
  );
  const shared = known ?? format;
  lastFormats = [shared, ...lastFormats.filter((each) => each !== shared).slice(0, 1)];
  return shared;
}

type Reader = Pick<SessionConfig, 'user' | 'isRowSecurityOn' | 'serverVersion'>;

/** Returns a key that is equal for users who have the same privileges and see the same rows and system catalogs. */
export function privilegesKey({ user, isRowSecurityOn, serverVersion }: Reader): string {
  return `${user.isSuperuser ? '' : user.oid}${isRowSecurityOn ? '' : ' all rows'} ${serverVersion}`;
}

/** Not a threshold, because the cache outlives a simulation. */
const SHARED_PATHS_MAX = 1000;
const SHARED_PATH_LENGTH_MAX = threshold('settings.SHARED_PATH_LENGTH_MAX', 4096, 4);
const sharedPaths = new Map<string, readonly string[]>();

/**
 * Interns a search path, so that users with the same path and privileges share one array. Cached plans are validated by
 * its identity. Sessions with temporary objects get a different array, so that a plan from before the first such object
 * is not reused.
 */
function sharedPath(
  path: readonly string[],
  reader: Reader,
  hasTemporary: boolean,
): readonly string[] {
  const key = [privilegesKey(reader), hasTemporary, ...path].join('\0');
  if (key.length > SHARED_PATH_LENGTH_MAX.value) return path;
  const known = sharedPaths.get(key);
  if (known !== undefined) return known;
  if (sharedPaths.size >= SHARED_PATHS_MAX) sharedPaths.clear();
  sharedPaths.set(key, path);
  return path;
}

/**
 * Returns true if the maps differ only in transaction modes and custom settings, which many clients set in every
 * transaction. These are not reported, and only `chosenIsolation` is derived from them.
 */
function hasSameSessionValues(a: Values, b: Values): boolean {
  const matters = (key: string): boolean =>
    a.get(key) !== b.get(key) &&
    !BLOCK_SETTINGS.includes(key) &&
    settingDefinition(key) !== undefined;
  for (const key of a.keys()) if (matters(key)) return false;
  for (const key of b.keys()) if (matters(key)) return false;
  return true;
}

function bytesOf({ current, session }: Pick<SettingsMark, 'current' | 'session'>): number {
  return bytesBeyond(current, NO_VALUES) + bytesBeyond(session, current);
}

/** Returns the bytes that `mark` keeps alive beyond those of an earlier mark. */
export function bytesSince(mark: SettingsMark, earlier: SettingsMark): number {
  return bytesBeyond(mark.current, earlier.current) + bytesBeyond(mark.session, earlier.session);
}

/** Returns the size of a map, without the values that it shares with `other`. */
function bytesBeyond(values: Values, other: Values): number {
  if (values === other) return 0;
  let bytes = 0;
  for (const [name, value] of values) {
    bytes += ENTRY_BYTES + (other.get(name) === value ? 0 : value.length);
  }
  return bytes;
}

function changed(values: Values, key: string, value: string | undefined): Values {
  if (values.get(key) === value) return values;
  const next = new Map(values);
  if (value === undefined) next.delete(key);
  else next.set(key, value);
  return next;
}

function unrecognized(name: string): SqlError {
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, `unrecognized configuration parameter "${name}"`);
}

function distributionModeOf(show: (name: string) => string): DistributionMode {
  if (show('max_parallel_workers_per_gather') === '0') return 'never';
  return show('force_parallel_mode') === 'off' ? 'where it pays' : 'always';
}
