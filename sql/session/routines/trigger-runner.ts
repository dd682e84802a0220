/** Fires the triggers of one session: their conditions, and their functions with NEW, OLD and the TG_ variables. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { KvReads } from '../../../base/kv/kv-txn.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { ownerOf, privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import type { RoutineDescriptor, TriggerDescriptor } from '../../catalog/routines/routines.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import type { Firing, InsertBuffer } from '../../exec/triggers/trigger-host.ts';
import { TRIGGER_FUNCTIONS } from '../../functions/system/trigger-functions.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import type { Row } from '../../types/datum.ts';
import type { SessionContext } from '../state/session-context.ts';
import {
  TriggerConditions,
  evaluateCondition,
  returnedRow,
  triggerActivation,
} from './trigger-calls.ts';
import type { SessionTriggers } from './session-routines.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Program } from '../../routines/code.ts';
import type { CachedBinding } from '../../routines/host.ts';
import { TRIGGER_VARIABLES } from '../../routines/initial-variables.ts';
import { programToRun } from '../../routines/programs.ts';
import { isPureFunction } from '../../routines/pure-triggers.ts';
import { bindCacheable, isBindingValid } from './cached-bindings.ts';
import { type LargeSlot, fetchInto } from '../../exec/tables/unfetched-values.ts';
import { rowsOfFiring, slotsUsedBy } from '../../exec/triggers/trigger-fields.ts';

const CONDITIONS = new TriggerConditions();
/** Whether a trigger function is pure, by its program for one table. */
const PURITY = new WeakMap<Program, CachedBinding<boolean>>();
/** Maps the settings of a restricted operation to its table. */
const TABLES = new WeakMap<object, TableDescriptor>();

type SettingValues = readonly (readonly [string, string])[];

export class TriggerRunner implements SessionTriggers {
  depth = 0;
  writeCount = 0;
  schemaEpoch = 0;
  readonly unwritten: InsertBuffer[] = [];
  readonly #ctx: SessionContext;
  /** For each transaction and table id, the value of `writeCount` when a routine last wrote to the table. */
  readonly #written = new WeakMap<object, Map<number, number>>();
  /** The depth of routine calls at which `asTableOwners` is running a statement. */
  #ownersDepth: number | undefined;
  /** The settings of each table's restricted operation. */
  #ownerSettings: WeakMap<TableDescriptor, SettingValues> | undefined;
  #shared: { readonly roleOid: number; readonly values: SettingValues } | undefined;

  constructor(ctx: SessionContext) {
    this.#ctx = ctx;
  }

  get isReplica(): boolean {
    return this.#ctx.settings.config.isReplica;
  }

  get firesAsOwner(): boolean {
    return this.#ownersDepth !== undefined && this.#ownersDepth === this.#ctx.routines.depth;
  }

  get actingFor(): TableDescriptor | undefined {
    const { restrictedFor } = this.#ctx.settings;
    return restrictedFor && TABLES.get(restrictedFor);
  }

  *asTableOwners<T>(statement: Steps<T>): Steps<T> {
    const outer = this.#ownersDepth;
    this.#ownersDepth = this.#ctx.routines.depth;
    try {
      return yield* statement;
    } finally {
      this.#ownersDepth = outer;
    }
  }

  noteWritten(tableId: number): void {
    const block = must(this.#ctx.block);
    const written = this.#written.get(block) ?? new Map<number, number>();
    this.#written.set(block, written.set(tableId, ++this.writeCount));
  }

  noteSchemaChange(): void {
    this.schemaEpoch++;
  }

  shareSettings(roleOid: number, values: SettingValues): void {
    this.#shared = { roleOid, values };
  }

  hasWritten(tableId: number, sinceCount: number): boolean {
    return (this.#written.get(must(this.#ctx.block))?.get(tableId) ?? 0) > sinceCount;
  }

  *asOwnerOf(table: TableDescriptor, isRestricted = this.firesAsOwner): Steps<() => void> {
    // Load the roles first, because the session may not have the owner cached yet.
    const roles = yield* must(this.#ctx.block).catalog.roles();
    const { settings } = this.#ctx;
    if (!isRestricted) return settings.enter(table, [], ownerOf(table));
    const values = this.#ownerSettings?.get(table) ?? this.#newOwnerSettings(table, roles);
    return settings.enterRestricted(values, ownerOf(table), values);
  }

  #newOwnerSettings(table: TableDescriptor, roles: RolesDescriptor): SettingValues {
    const shared = this.#shared;
    const isTrusted =
      shared !== undefined &&
      privilegesOfRole(roles, ownerOf(table)).hasPrivilegesOf(shared.roleOid);
    const path = `pg_catalog, ${quoteIdentifier(table.schema)}, pg_temp`;
    const values: SettingValues = [...(isTrusted ? shared.values : []), ['search_path', path]];
    (this.#ownerSettings ??= new WeakMap()).set(table, values);
    TABLES.set(values, table);
    return values;
  }

  *#asOwner<T>(table: TableDescriptor, steps: Steps<T>): Steps<T> {
    const leave = yield* this.asOwnerOf(table, true);
    try {
      const result = yield* steps;
      // Writing a buffered row can call functions.
      yield* this.settle();
      return result;
    } finally {
      leave();
    }
  }

  requireDeferralAllowed(): void {
    if (this.actingFor === undefined)
      this.#ctx.settings.mustBeUnrestricted('fire deferred trigger');
  }

  *isPure(table: TableDescriptor, trigger: TriggerDescriptor): Steps<boolean> {
    const ctx = this.#ctx;
    const leave = this.firesAsOwner ? yield* this.asOwnerOf(table) : undefined;
    try {
      if (trigger.when !== undefined && !(yield* CONDITIONS.bind(ctx, table, trigger)).value.isPure)
        return false;
      if (typeof trigger.routine === 'string') return true;
      const routine = yield* ctx.routines.routine(trigger.routine, trigger.routineVersion);
      return yield* ctx.routines.inContextOf(
        routine,
        this.#isPureFunction(table, trigger, routine),
      );
    } catch (error) {
      // A syntax error, a missing privilege or an invalid setting is raised only if the trigger fires.
      if (error instanceof SqlError && /^(22|42|0A)/.test(error.sqlState)) return false;
      throw error;
    } finally {
      leave?.();
    }
  }

  *#isPureFunction(
    table: TableDescriptor,
    trigger: TriggerDescriptor,
    routine: RoutineDescriptor,
  ): Steps<boolean> {
    const ctx = this.#ctx;
    const program = programToRun(routine, table);
    const known = PURITY.get(program);
    if (known !== undefined && isBindingValid(ctx, known)) return known.value;
    const firing = { table, event: 'update', old: undefined, new: undefined } as const;
    const { types } = triggerActivation(ctx.routines, routine, trigger, firing);
    const within = { text: '', parameterTypes: [], variables: undefined };
    const bound = yield* bindCacheable(ctx, within, (names) =>
      isPureFunction(names, routine, types.slice(0, TRIGGER_VARIABLES.length)),
    );
    PURITY.set(program, bound);
    return bound.value;
  }

  settle(): Steps<void> {
    return this.#ctx.routines.inserts.write();
  }

  evaluateWhen(trigger: TriggerDescriptor, firing: Firing): Steps<boolean> {
    const steps = this.#evaluateWhen(trigger, firing);
    return this.firesAsOwner ? this.#asOwner(firing.table, steps) : steps;
  }

  fire(trigger: TriggerDescriptor, firing: Firing, reads?: KvReads): Steps<Row | undefined> {
    const steps = this.#fire(trigger, firing, reads);
    if (firing.runsAs !== undefined) return this.#asOwner(firing.runsAs, steps);
    return this.firesAsOwner ? this.#asOwner(firing.table, steps) : steps;
  }

  #fetch(firing: Firing, slots: readonly LargeSlot[]): Steps<void> {
    return fetchInto(must(this.#ctx.block).txn, rowsOfFiring(firing), slots);
  }

  *#evaluateWhen(trigger: TriggerDescriptor, firing: Firing): Steps<boolean> {
    const condition = yield* CONDITIONS.bind(this.#ctx, firing.table, trigger);
    const slots = slotsUsedBy(trigger.when, firing);
    if (slots !== undefined) yield* this.#fetch(firing, slots);
    return yield* evaluateCondition(condition.value, firing, this.#ctx.routines.evalContext);
  }

  *#fire(trigger: TriggerDescriptor, firing: Firing, reads?: KvReads): Steps<Row | undefined> {
    const { routines } = this.#ctx;
    const { routine: id, routineVersion } = trigger;
    if (typeof id === 'string') return yield* this.#fireBuiltIn(id, trigger, firing);
    const routine =
      routines.cachedRoutine(id, routineVersion) ?? (yield* routines.routine(id, routineVersion));
    const slots = slotsUsedBy(routine, firing);
    if (slots !== undefined) yield* this.#fetch(firing, slots);
    const activation = triggerActivation(routines, routine, trigger, firing);
    this.depth++;
    try {
      yield* routines.runTrigger(routine, activation, firing, reads);
    } finally {
      this.depth--;
    }
    if (!routines.inserts.isEmpty && !this.#mayKeepInserts(trigger, firing)) yield* this.settle();
    return trigger.timing === 'after' ? undefined : returnedRow(activation, firing);
  }

  /**
   * After a BEFORE trigger, its statement goes on to write rows. Those must not be in a table that has buffered rows.
   * Nor may a statement buffer them, because the errors of two buffers have no order.
   */
  #mayKeepInserts({ timing }: TriggerDescriptor, { settlesLater = false }: Firing): boolean {
    if (!settlesLater || timing === 'after') return settlesLater;
    const { routines } = this.#ctx;
    return (
      this.unwritten.length === 0 &&
      routines.inserts.tables.every(
        ({ id, family }) => family === undefined && !routines.isChanging(id),
      )
    );
  }

  *#fireBuiltIn(name: string, trigger: TriggerDescriptor, firing: Firing): Steps<Row | undefined> {
    const slots = slotsUsedBy(undefined, firing);
    if (slots !== undefined) yield* this.#fetch(firing, slots);
    const call = { ...firing, trigger };
    const builtIn = must(TRIGGER_FUNCTIONS.get(name));
    return yield* evaluating(() => builtIn.run(call, this.#ctx.routines.evalContext));
  }
}
