/**
 * The grammar of CREATE and DROP for tables, indexes, schemas, sequences and views. It also recognizes the PostgreSQL
 * object types that Quorate does not support, so that statements on them are rejected by name.
 */
import type { QualifiedName, Query, TypeName } from '../../ast/ast.ts';
import type {
  CheckOption,
  CreateIndex,
  CreateTable,
  CreateView,
  Drop,
  SequenceOption,
} from '../../ast/ast-schema.ts';
import type { Execute, Statement, Unsupported } from '../../ast/ast-statement.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import { TuningGrammar } from './tuning.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import type { TableElements } from './table.ts';

type Persistence = CreateTable['persistence'];

interface Opening {
  readonly position: number;
  readonly orReplace: boolean;
  readonly persistence: Persistence;
}

/** Default argument for the recording phase, in which rules are called without arguments. */
const NO_OPENING: Opening = { position: 0, orReplace: false, persistence: 'permanent' };

interface TypedSequenceOptions {
  readonly type: TypeName | undefined;
  readonly options: readonly SequenceOption[];
}

export abstract class CreateGrammar extends TuningGrammar {
  protected abstract readonly execute: Rule<Execute>;
  protected abstract readonly grant: Rule<Statement>;
  protected abstract readonly routineStatement: Rule<Statement>;
  protected abstract isRoutineSecond(): boolean;

  protected readonly create: Rule<Statement> = this.RULE('create', (): Statement => {
    const position = this.CONSUME(K.create).startOffset;
    const orReplace = this.OPTION(() => {
      this.CONSUME(K.or);
      this.CONSUME(K.replace);
      return true;
    });
    const persistence = this.OPTION1(() => this.SUBRULE(this.persistence)) ?? 'permanent';
    const opening: Opening = { position, orReplace: orReplace === true, persistence };
    return this.OR<Statement>([
      { ALT: () => this.SUBRULE(this.createTable, { ARGS: [opening] }) },
      { ALT: () => this.SUBRULE(this.createIndex, { ARGS: [opening] }) },
      { ALT: () => this.SUBRULE(this.createSchema, { ARGS: [opening] }) },
      { ALT: () => this.SUBRULE(this.createSequence, { ARGS: [opening] }) },
      { ALT: () => this.SUBRULE(this.createView, { ARGS: [opening] }) },
      { ALT: () => this.SUBRULE(this.createMaterialized, { ARGS: [opening] }) },
      { ALT: () => this.SUBRULE(this.createStatistics, { ARGS: [position] }) },
      { ALT: () => this.SUBRULE(this.createExtension, { ARGS: [position] }) },
      { ALT: () => this.SUBRULE(this.createType, { ARGS: [position] }) },
      { ALT: () => this.SUBRULE(this.createDomain, { ARGS: [position] }) },
      {
        GATE: () => this.isSearchObjectNext(),
        ALT: () => this.SUBRULE(this.createSearchObject, { ARGS: [position] }),
        IGNORE_AMBIGUITIES: true,
      },
      { ALT: () => this.SUBRULE(this.createCollation, { ARGS: [position] }) },
      { ALT: () => this.SUBRULE(this.createPolicy, { ARGS: [position] }) },
      { ALT: () => this.SUBRULE(this.refusedObject, { ARGS: ['CREATE', position] }) },
    ]);
  });

  protected readonly persistence: Rule<Persistence> = this.RULE('persistence', (): Persistence =>
    this.OR<Persistence>([
      { ALT: () => (this.CONSUME(K.unlogged), 'unlogged') },
      {
        ALT: () => {
          this.OPTION(() =>
            this.OR1([{ ALT: () => this.CONSUME(K.global) }, { ALT: () => this.CONSUME(K.local) }]),
          );
          this.OR2([{ ALT: () => this.CONSUME(K.temporary) }, { ALT: () => this.CONSUME(K.temp) }]);
          return 'temporary';
        },
      },
    ]),
  );

  protected readonly createTable: Rule<Statement, [opening: Opening]> = this.RULE(
    'createTable',
    (opening: Opening = NO_OPENING): Statement => {
      const token = this.CONSUME(K.table);
      if (!this.RECORDING_PHASE && opening.orReplace) throw this.syntaxErrorAt(token);
      const ifNotExists = this.SUBRULE(this.ifNotExists);
      const name = this.SUBRULE(this.qualifiedName);
      return this.OR<Statement>([
        {
          GATE: () => this.#isCreateTableAsNext(),
          ALT: () => this.SUBRULE(this.createTableAs, { ARGS: [opening, ifNotExists, name] }),
        },
        {
          ALT: () => this.SUBRULE(this.createTableColumns, { ARGS: [opening, ifNotExists, name] }),
        },
      ]);
    },
  );

  /** Checks whether the statement is CREATE TABLE AS, which may have a list of column names without types. */
  #isCreateTableAsNext(): boolean {
    if (!this.isNext(T.LeftParen)) return !this.isNext(K.partition) && !this.isNext(K.of);
    const third = this.LA(3).tokenType;
    return third === T.Comma || (third === T.RightParen && !this.isSecond(T.RightParen));
  }

  protected readonly createTableColumns: Rule<
    Statement,
    [opening: Opening, ifNotExists: boolean, name: QualifiedName]
  > = this.RULE(
    'createTableColumns',
    (opening: Opening = NO_OPENING, ifNotExists: boolean, name: QualifiedName): Statement => {
      let ofType: CreateTable['ofType'];
      let partitionOf: CreateTable['partitionOf'];
      const elements = this.OR<TableElements>([
        { ALT: () => this.SUBRULE(this.tableElements) },
        {
          ALT: () => {
            this.CONSUME(K.of);
            const type = this.SUBRULE(this.qualifiedName);
            const { columns, constraints } = this.SUBRULE(this.optionElements);
            ofType = { type, columns };
            return { columns: [], constraints, like: [] };
          },
        },
        {
          ALT: () => {
            partitionOf = this.SUBRULE(this.partitionOf);
            return { columns: [], constraints: [], like: [] };
          },
        },
      ]);
      const inherits = this.OPTION(() => {
        const token = this.CONSUME(K.inherits);
        if (!this.RECORDING_PHASE && (partitionOf ?? ofType) !== undefined)
          throw this.syntaxErrorAt(token);
        this.CONSUME(T.LeftParen);
        const parents = this.SUBRULE(this.qualifiedNameList);
        this.CONSUME(T.RightParen);
        return parents;
      });
      const partitionBy = this.OPTION1(() => this.SUBRULE(this.partitionBy));
      const accessMethod = this.OPTION2(() => this.SUBRULE(this.accessMethod));
      const storage = this.OPTION3(() => this.SUBRULE(this.tableStorage));
      const onCommit = this.OPTION4(() => this.SUBRULE(this.onCommit));
      const tablespace = this.OPTION5(() => this.SUBRULE(this.tablespace));
      const { position, persistence } = opening;
      return {
        kind: 'create table',
        name,
        ifNotExists,
        persistence,
        columns: elements.columns,
        constraints: elements.constraints,
        like: elements.like,
        inherits: inherits ?? [],
        partitionOf,
        ofType,
        partitionBy,
        storage: storage ?? [],
        accessMethod,
        onCommit,
        tablespace,
        position,
      };
    },
  );

  /** `WITH (...)` or the old WITHOUT OIDS. */
  protected readonly tableStorage: Rule<CreateTable['storage']> = this.RULE(
    'tableStorage',
    (): CreateTable['storage'] =>
      this.OR<CreateTable['storage']>([
        {
          ALT: () => {
            this.CONSUME(K.with);
            return this.SUBRULE(this.storageParameters);
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.without);
            this.CONSUME(K.oids);
            return [];
          },
        },
      ]),
  );

  protected readonly accessMethod: Rule<string> = this.RULE('accessMethod', (): string => {
    this.CONSUME(K.using);
    return valueOf(this.CONSUME(T.ColumnName));
  });

  protected readonly tablespace: Rule<string> = this.RULE('tablespace', (): string => {
    this.CONSUME(K.tablespace);
    return this.SUBRULE(this.identifier).name;
  });

  protected readonly createTableAs: Rule<
    Statement,
    [opening: Opening, ifNotExists: boolean, name: QualifiedName]
  > = this.RULE(
    'createTableAs',
    (opening: Opening = NO_OPENING, ifNotExists: boolean, name: QualifiedName): Statement => {
      const columns = this.OPTION(() => this.SUBRULE(this.parenthesizedNames)) ?? [];
      const accessMethod = this.OPTION4(() => this.SUBRULE(this.accessMethod));
      const storage = this.OPTION1(() => this.SUBRULE(this.tableStorage)) ?? [];
      const onCommit = this.OPTION2(() => this.SUBRULE(this.onCommit));
      const tablespace = this.OPTION3(() => this.SUBRULE(this.tablespace));
      this.CONSUME(K.as);
      const query = this.OR<Query | Execute>([
        { ALT: () => this.SUBRULE(this.execute) },
        { ALT: () => this.SUBRULE(this.query) },
      ]);
      const withData = this.SUBRULE(this.withData);
      const names = this.list(columns).map((column) => column.name);
      const { position, persistence } = opening;
      const given = { name, ifNotExists, persistence, columns: names, storage, onCommit };
      return {
        kind: 'create table as',
        ...given,
        accessMethod,
        tablespace,
        query,
        withData,
        position,
      };
    },
  );

  protected readonly createMaterialized: Rule<Statement, [opening: Opening]> = this.RULE(
    'createMaterialized',
    (opening: Opening = NO_OPENING): Statement => {
      const token = this.CONSUME(K.materialized);
      if (opening.orReplace || opening.persistence === 'temporary') throw this.syntaxErrorAt(token);
      this.CONSUME(K.view);
      const ifNotExists = this.SUBRULE(this.ifNotExists);
      const name = this.SUBRULE(this.qualifiedName);
      const table = this.SUBRULE(this.createTableAs, { ARGS: [opening, ifNotExists, name] });
      return table.kind === 'create table as' ? { ...table, isMaterialized: true } : table;
    },
  );

  protected readonly withData: Rule<boolean> = this.RULE('withData', (): boolean => {
    let withData = true;
    this.OPTION(() => {
      this.CONSUME(K.with);
      this.OPTION1(() => {
        this.CONSUME(K.no);
        withData = false;
      });
      this.CONSUME(K.data);
    });
    return withData;
  });

  protected readonly createIndex: Rule<Statement, [opening: Opening]> = this.RULE(
    'createIndex',
    (opening: Opening = NO_OPENING): CreateIndex => {
      const isUnique = this.OPTION(() => this.CONSUME(K.unique)) !== undefined;
      const token = this.CONSUME(K.index);
      if (!this.RECORDING_PHASE && (opening.orReplace || opening.persistence !== 'permanent')) {
        throw this.syntaxErrorAt(token);
      }
      const concurrently = this.OPTION1(() => this.CONSUME(K.concurrently)) !== undefined;
      const ifNotExists = this.SUBRULE(this.ifNotExists);
      const name = this.OPTION2(() => this.SUBRULE(this.identifier).name);
      if (ifNotExists && name === undefined && !this.RECORDING_PHASE) {
        throw this.syntaxErrorAt(this.LA(1));
      }
      this.CONSUME(K.on);
      const only = this.OPTION3(() => this.CONSUME(K.only)) !== undefined;
      const table = this.SUBRULE(this.qualifiedName);
      const method = this.OPTION4(() => {
        this.CONSUME(K.using);
        return this.SUBRULE1(this.identifier).name;
      });
      const elements = this.SUBRULE(this.indexElements);
      const include = this.OPTION5(() => this.SUBRULE(this.includeClause)) ?? [];
      const nullsNotDistinct = this.SUBRULE(this.nullsDistinct);
      const storage = this.OPTION6(() => {
        this.CONSUME(K.with);
        return this.SUBRULE(this.storageParameters);
      });
      const tablespace = this.OPTION7(() => this.SUBRULE(this.tablespace));
      const where = this.OPTION8(() => this.SUBRULE(this.whereClause));
      return {
        kind: 'create index',
        isUnique,
        concurrently,
        ifNotExists,
        name,
        table,
        only,
        method: method ?? 'btree',
        elements,
        include,
        nullsNotDistinct,
        storage: storage ?? [],
        tablespace,
        where,
        position: opening.position,
      };
    },
  );

  protected readonly createSchema: Rule<Statement, [opening: Opening]> = this.RULE(
    'createSchema',
    (opening: Opening = NO_OPENING): Statement => {
      this.CONSUME(K.schema);
      const ifNotExists = this.SUBRULE(this.ifNotExists);
      const name = this.OPTION({
        GATE: () => !this.isNext(K.authorization),
        DEF: () => this.SUBRULE(this.identifier).name,
      });
      const authorization = this.OPTION1(() => {
        this.CONSUME(K.authorization);
        return this.SUBRULE(this.roleName);
      });
      if (name === undefined && authorization === undefined && !this.RECORDING_PHASE) {
        throw this.syntaxErrorAt(this.LA(1));
      }
      const elements: Statement[] = [];
      this.MANY(() => {
        const first = this.LA(1);
        const outer = this.enter();
        const element = this.OR([
          { GATE: () => this.isRoutineSecond(), ALT: () => this.SUBRULE(this.routineStatement) },
          { ALT: () => this.SUBRULE(this.create) },
          { ALT: () => this.SUBRULE(this.grant) },
        ]);
        this.leave(outer);
        if (ifNotExists) {
          const message = 'CREATE SCHEMA IF NOT EXISTS cannot include schema elements';
          this.refuseAs(first.startOffset, message);
        }
        elements.push(element);
      });
      const position = opening.position;
      return { kind: 'create schema', name, ifNotExists, authorization, elements, position };
    },
  );

  protected readonly createExtension: Rule<Statement, [position: number]> = this.RULE(
    'createExtension',
    (position: number): Statement => {
      this.CONSUME(K.extension);
      const ifNotExists = this.SUBRULE(this.ifNotExists);
      const { name } = this.SUBRULE(this.identifier);
      this.OPTION(() => this.CONSUME(K.with));
      let schema: string | undefined;
      let version: string | undefined;
      this.MANY(() => {
        this.OR<unknown>([
          {
            ALT: () => {
              this.CONSUME(K.schema);
              schema = this.SUBRULE1(this.identifier).name;
            },
          },
          {
            ALT: () => {
              this.CONSUME(K.version);
              version = this.OR1([
                { ALT: () => valueOf(this.CONSUME(T.StringLiteral)) },
                { ALT: () => this.SUBRULE2(this.identifier).name },
              ]);
            },
          },
          { ALT: () => this.CONSUME(K.cascade) },
        ]);
      });
      return { kind: 'create extension', name, version, schema, ifNotExists, position };
    },
  );

  protected readonly dropExtension: Rule<Statement, [position: number]> = this.RULE(
    'dropExtension',
    (position: number): Statement => {
      this.CONSUME(K.extension);
      const ifExists = this.SUBRULE(this.ifExists);
      const names: string[] = [];
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          names.push(this.SUBRULE(this.identifier).name);
        },
      });
      const cascade = this.SUBRULE(this.dropBehavior);
      return { kind: 'drop extension', names, ifExists, cascade, position };
    },
  );

  protected readonly createSequence: Rule<Statement, [opening: Opening]> = this.RULE(
    'createSequence',
    (opening: Opening = NO_OPENING): Statement => {
      this.CONSUME(K.sequence);
      const ifNotExists = this.SUBRULE(this.ifNotExists);
      const name = this.SUBRULE(this.qualifiedName);
      const { type, options } = this.SUBRULE(this.typedSequenceOptions);
      const isTemporary = opening.persistence === 'temporary';
      const position = opening.position;
      return { kind: 'create sequence', name, ifNotExists, isTemporary, type, options, position };
    },
  );

  /** Parses sequence options. `AS type` may appear anywhere among them. */
  protected readonly typedSequenceOptions: Rule<TypedSequenceOptions> = this.RULE(
    'typedSequenceOptions',
    (): TypedSequenceOptions => {
      const types: TypeName[] = [];
      const options: SequenceOption[] = [];
      this.MANY(() => {
        const at = this.LA(1);
        this.OR([
          { ALT: () => types.push(this.SUBRULE(this.asType)) },
          { ALT: () => options.push(this.SUBRULE(this.sequenceOption)) },
        ]);
        if (types.length > 1 && !this.RECORDING_PHASE) {
          throw this.errorAt(at.startOffset, 'conflicting or redundant options');
        }
      });
      return { type: types[0], options };
    },
  );

  protected readonly createView: Rule<Statement, [opening: Opening]> = this.RULE(
    'createView',
    (opening: Opening = NO_OPENING): CreateView => {
      const isRecursive = this.OPTION(() => this.CONSUME(K.recursive)) !== undefined;
      this.CONSUME(K.view);
      if (opening.persistence === 'unlogged') {
        const message = 'views cannot be unlogged because they do not have storage';
        throw this.errorAt(opening.position, message);
      }
      const name = this.SUBRULE(this.qualifiedName);
      const columns = this.OPTION2(() => this.SUBRULE(this.parenthesizedNames)) ?? [];
      const options = this.OPTION3(() => {
        this.CONSUME(K.with);
        return this.SUBRULE(this.storageParameters);
      });
      this.CONSUME(K.as);
      const query = this.SUBRULE(this.query);
      const check = this.OPTION4(() => this.SUBRULE(this.viewCheck));
      return {
        kind: 'create view',
        name,
        orReplace: opening.orReplace,
        isTemporary: opening.persistence === 'temporary',
        isRecursive,
        columns: this.list(columns).map((column) => column.name),
        options: options ?? [],
        checkOption: check,
        query,
        position: opening.position,
      };
    },
  );

  /** WITH [LOCAL | CASCADED] CHECK OPTION */
  protected readonly viewCheck: Rule<CheckOption> = this.RULE('viewCheck', (): CheckOption => {
    this.CONSUME(K.with);
    const scope = this.OPTION(() =>
      this.OR([{ ALT: () => this.CONSUME(K.local) }, { ALT: () => this.CONSUME(K.cascaded) }]),
    );
    this.CONSUME(K.check);
    this.CONSUME(K.option);
    return scope?.tokenType === K.local ? 'local' : 'cascaded';
  });

  protected readonly drop: Rule<Statement> = this.RULE('drop', (): Statement => {
    const position = this.CONSUME(K.drop).startOffset;
    return this.OR<Statement>([
      {
        GATE: () => !this.isNext(K.text) || this.isSearchObjectNext(),
        ALT: () => this.SUBRULE(this.dropObjects, { ARGS: [position] }),
        IGNORE_AMBIGUITIES: true,
      },
      { ALT: () => this.SUBRULE(this.dropExtension, { ARGS: [position] }) },
      { ALT: () => this.SUBRULE(this.dropPolicy, { ARGS: [position] }) },
      { ALT: () => this.SUBRULE(this.refusedObject, { ARGS: ['DROP', position] }) },
    ]);
  });

  protected readonly dropObjects: Rule<Drop, [position: number]> = this.RULE(
    'dropObjects',
    (position: number): Drop => {
      const objectType = this.OR<Drop['objectType']>([
        { ALT: () => (this.CONSUME(K.table), 'table') },
        { ALT: () => (this.CONSUME(K.collation), 'collation') },
        { ALT: () => this.SUBRULE(this.searchObjectType) },
        { ALT: () => (this.CONSUME(K.index), 'index') },
        { ALT: () => (this.CONSUME(K.schema), 'schema') },
        { ALT: () => (this.CONSUME(K.sequence), 'sequence') },
        { ALT: () => (this.CONSUME(K.statistics), 'statistics') },
        { ALT: () => (this.CONSUME(K.type), 'type') },
        { ALT: () => (this.CONSUME(K.domain), 'domain') },
        { ALT: () => (this.CONSUME(K.view), 'view') },
        {
          ALT: () => {
            this.CONSUME(K.materialized);
            this.CONSUME1(K.view);
            return 'materialized view';
          },
        },
      ]);
      const concurrently = this.OPTION({
        GATE: () => objectType === 'index',
        DEF: () => this.CONSUME(K.concurrently),
      });
      const ifExists = this.SUBRULE(this.ifExists);
      const names = this.SUBRULE(this.qualifiedNameList);
      const cascade = this.SUBRULE(this.dropBehavior);
      const isConcurrent = concurrently !== undefined;
      return {
        kind: 'drop',
        objectType,
        ifExists,
        concurrently: isConcurrent,
        names,
        cascade,
        position,
      };
    },
  );

  // ---------- unsupported PostgreSQL objects ----------

  /**
   * Parses an unsupported object type after CREATE, ALTER or DROP, such as `PUBLICATION p ...`, and skips the rest of
   * the statement.
   */
  protected readonly refusedObject: Rule<Unsupported, [verb: string, position: number]> = this.RULE(
    'refusedObject',
    (verb: string, position: number): Unsupported => {
      const object = this.SUBRULE(this.refusedWords);
      const isOptional = this.SUBRULE(this.ifExists) && verb === 'DROP';
      const name = this.OPTION({
        GATE: () => isOptional,
        DEF: () => this.SUBRULE(this.dottedName),
      });
      const table = this.OPTION2({
        GATE: () => isOptional,
        DEF: () => {
          this.CONSUME(K.on);
          return this.SUBRULE2(this.dottedName);
        },
      });
      this.SUBRULE(this.skipRest);
      const phrase = `${verb} ${object}`.toUpperCase();
      const missing = missingObject(object, name, table);
      return { kind: 'unsupported', phrase, missing, position };
    },
  );

  protected readonly refusedWords: Rule<string> = this.RULE('refusedWords', (): string =>
    this.OR<string>([
      { ALT: () => valueOf(this.CONSUME(K.aggregate)) },
      { ALT: () => valueOf(this.CONSUME(K.cast)) },
      { ALT: () => valueOf(this.CONSUME(K.conversion)) },
      { ALT: () => valueOf(this.CONSUME(K.language)) },
      { ALT: () => valueOf(this.CONSUME(K.operator)) },
      { ALT: () => valueOf(this.CONSUME(K.publication)) },
      { ALT: () => valueOf(this.CONSUME(K.rule)) },
      { ALT: () => valueOf(this.CONSUME(K.server)) },
      { ALT: () => valueOf(this.CONSUME(K.subscription)) },
      { ALT: () => valueOf(this.CONSUME(K.system)) },
      { ALT: () => valueOf(this.CONSUME(K.tablespace)) },
      { ALT: () => valueOf(this.CONSUME(K.transform)) },
      { ALT: () => valueOf(this.CONSUME(K.user)) },
      { ALT: () => this.SUBRULE(this.refusedPair) },
    ]),
  );

  protected readonly refusedPair: Rule<string> = this.RULE('refusedPair', (): string => {
    const first = this.OR([
      { ALT: () => this.CONSUME(K.access) },
      { ALT: () => this.CONSUME(K.default) },
      { ALT: () => this.CONSUME(K.event) },
      { ALT: () => this.CONSUME(K.foreign) },
      { ALT: () => this.CONSUME(K.large) },
      { ALT: () => this.CONSUME(K.procedural) },
      { ALT: () => this.CONSUME(K.text) },
      { ALT: () => this.CONSUME(K.trusted) },
    ]);
    return `${valueOf(first)} ${valueOf(this.CONSUME(T.ColumnLabel))}`;
  });
}

/** Object types that cannot exist in Quorate, so DROP ... IF EXISTS has nothing to do. */
const NONEXISTENT_OBJECT_TYPES: ReadonlySet<string> = new Set([
  'publication',
  'rule',
  'server',
  'subscription',
  'foreign table',
  'event trigger',
]);

/**
 * Describes the object for the notice of DROP ... IF EXISTS. `table` is the relation of a rule. Returns undefined
 * unless the object type is in `NONEXISTENT_OBJECT_TYPES`.
 */
function missingObject(
  object: string,
  name: readonly string[] | undefined,
  table: readonly string[] | undefined,
): string | undefined {
  if (name === undefined || !NONEXISTENT_OBJECT_TYPES.has(object)) return undefined;
  const shown = name.join('.');
  const place = table === undefined ? '' : ` for relation "${table.join('.')}"`;
  return `${object} "${shown}"${place}`;
}
