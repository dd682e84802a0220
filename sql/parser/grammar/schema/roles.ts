/** Roles and privileges: CREATE, ALTER, DROP ROLE; GRANT, REVOKE; ALTER DEFAULT PRIVILEGES; REASSIGN and DROP OWNED. */
import type { Identifier, QualifiedName } from '../../ast/ast.ts';
import type {
  AlterRole,
  CreateRole,
  FunctionName,
  GrantTarget,
  Privilege,
  RoleOption,
  RoleSpec,
} from '../../ast/ast-roles.ts';
import type { ResetVariable, SetVariable, Statement } from '../../ast/ast-statement.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import { DatabaseGrammar } from './databases.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

const isAll = ({ name }: Privilege): boolean => name === 'all';

/**
 * Role options that the lexer treats as identifiers, each with an optional `no` prefix. INHERIT is a keyword, but
 * NOINHERIT is not.
 */
const FLAGS = /^(no)?(superuser|createrole|replication|createdb|login|bypassrls|inherit)$/;

export abstract class RoleGrammar extends DatabaseGrammar {
  /**
   * Checks whether the token after CREATE, ALTER or DROP is ROLE, GROUP or USER. USER MAPPING is a different statement.
   */
  protected isRoleSecond(): boolean {
    const second = this.LA(2).tokenType;
    if (second === K.user) return this.LA(3).tokenType !== K.mapping;
    return second === K.role || second === K.group;
  }

  protected readonly roleWord: Rule<CreateRole['word']> = this.RULE('roleWord', () =>
    this.OR<CreateRole['word']>([
      { ALT: () => (this.CONSUME(K.role), 'role') },
      { ALT: () => (this.CONSUME(K.user), 'user') },
      { ALT: () => (this.CONSUME(K.group), 'group') },
    ]),
  );

  protected readonly createRole: Rule<Statement> = this.RULE('createRole', (): Statement => {
    const position = this.CONSUME(K.create).startOffset;
    const word = this.SUBRULE(this.roleWord);
    const role = this.SUBRULE(this.roleName);
    this.OPTION(() => this.CONSUME(K.with));
    const options: RoleOption[] = [];
    this.MANY(() => {
      options.push(this.SUBRULE(this.roleOption, { ARGS: [true] }));
    });
    return { kind: 'create role', word, role, options, position };
  });

  protected readonly roleOption: Rule<RoleOption, [isNew: boolean]> = this.RULE(
    'roleOption',
    (isNew: boolean): RoleOption => {
      const position = this.here();
      let roles: readonly RoleSpec[] = [];
      let value: string | undefined;
      const name = this.OR<string>([
        {
          ALT: () => {
            this.OPTION(() => this.CONSUME(K.encrypted));
            this.CONSUME(K.password);
            value = this.OR1<string | undefined>([
              { ALT: () => valueOf(this.CONSUME(T.StringLiteral)) },
              { ALT: () => (this.CONSUME(K.null), undefined) },
            ]);
            return 'password';
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.unencrypted);
            this.CONSUME1(K.password);
            this.CONSUME1(T.StringLiteral);
            const hint = 'Remove UNENCRYPTED to store the password in encrypted form instead.';
            this.refuseAs(position, 'UNENCRYPTED PASSWORD is no longer supported', hint);
            return 'password';
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.connection);
            this.CONSUME(K.limit);
            value = this.SUBRULE(this.signedNumber);
            return 'connection limit';
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.valid);
            this.CONSUME(K.until);
            value = valueOf(this.CONSUME2(T.StringLiteral));
            return 'valid until';
          },
        },
        { ALT: () => (this.CONSUME(K.inherit), 'inherit') },
        {
          GATE: () => isNew,
          ALT: () => {
            this.CONSUME(K.sysid);
            value = this.SUBRULE1(this.signedNumber);
            return 'sysid';
          },
        },
        {
          GATE: () => isNew,
          ALT: () => {
            this.CONSUME(K.in);
            this.SUBRULE(this.roleWord);
            roles = this.SUBRULE(this.roleList);
            return 'in role';
          },
        },
        {
          GATE: () => isNew,
          ALT: () => {
            this.CONSUME(K.admin);
            roles = this.SUBRULE1(this.roleList);
            return 'admin';
          },
        },
        {
          GATE: () => isNew || this.isNext(K.user),
          ALT: () => {
            this.SUBRULE1(this.roleWord);
            roles = this.SUBRULE2(this.roleList);
            return 'role';
          },
        },
        {
          ALT: () => {
            const token = this.CONSUME(T.Identifier);
            if (!this.RECORDING_PHASE && !FLAGS.test(valueOf(token))) {
              throw this.errorAt(position, `unrecognized role option "${valueOf(token)}"`);
            }
            return valueOf(token);
          },
        },
      ]);
      const flag = FLAGS.exec(name);
      if (flag === null) return { name, isOn: true, value, roles, position };
      return { name: flag[2] ?? '', isOn: flag[1] === undefined, value, roles, position };
    },
  );

  protected readonly alterRole: Rule<Statement> = this.RULE('alterRole', (): Statement => {
    const position = this.CONSUME(K.alter).startOffset;
    const word = this.SUBRULE(this.roleWord);
    const role = this.OR<RoleSpec | undefined>([
      { ALT: () => (this.CONSUME(K.all), undefined) },
      { ALT: () => this.SUBRULE(this.roleName) },
    ]);
    return this.OR1<Statement>([
      {
        ALT: () => {
          this.CONSUME(K.rename);
          this.CONSUME(K.to);
          const name = this.SUBRULE1(this.roleName);
          return { kind: 'alter role', role, change: { kind: 'rename', name }, position };
        },
      },
      {
        GATE: () => word === 'group' && role !== undefined,
        ALT: () => {
          const isGrant = this.OR2<boolean>([
            { ALT: () => (this.CONSUME(K.add), true) },
            { ALT: () => (this.CONSUME(K.drop), false) },
          ]);
          this.CONSUME(K.user);
          const members = this.SUBRULE(this.roleList);
          const rest = { isAdmin: false, grantedBy: undefined, cascade: false, position };
          const roles = role === undefined ? [] : [role];
          return { kind: 'grant role', isGrant, isAlterGroup: true, roles, members, ...rest };
        },
      },
      {
        GATE: () => this.isNext(K.in) || this.isNext(K.set) || this.isNext(K.reset),
        ALT: () => {
          const change = this.SUBRULE(this.roleSetting);
          return { kind: 'alter role', role, change, position };
        },
      },
      {
        ALT: () => {
          if (role === undefined && !this.RECORDING_PHASE) throw this.syntaxErrorAt(this.LA(1));
          this.OPTION(() => this.CONSUME(K.with));
          const options: RoleOption[] = [];
          this.MANY(() => {
            options.push(this.SUBRULE(this.roleOption, { ARGS: [false] }));
          });
          return { kind: 'alter role', role, change: { kind: 'options', options }, position };
        },
      },
    ]);
  });

  protected readonly roleSetting: Rule<AlterRole['change']> = this.RULE(
    'roleSetting',
    (): AlterRole['change'] => {
      const database = this.OPTION(() => {
        this.CONSUME(K.in);
        this.CONSUME(K.database);
        return this.SUBRULE(this.identifier).name;
      });
      const setting = this.OR([
        { ALT: () => this.SUBRULE(this.set) },
        { ALT: () => this.SUBRULE(this.resetVariable) },
      ]) as SetVariable | ResetVariable;
      return { kind: 'setting', database, setting };
    },
  );

  protected readonly dropRole: Rule<Statement> = this.RULE('dropRole', (): Statement => {
    const position = this.CONSUME(K.drop).startOffset;
    this.SUBRULE(this.roleWord);
    const ifExists = this.SUBRULE(this.ifExists);
    const roles = this.SUBRULE(this.roleList);
    return { kind: 'drop role', roles, ifExists, position };
  });

  protected readonly ownedObjects: Rule<Statement> = this.RULE('ownedObjects', (): Statement => {
    const position = this.here();
    const isDrop = this.OR([
      { ALT: () => (this.CONSUME(K.drop), true) },
      { ALT: () => (this.CONSUME(K.reassign), false) },
    ]);
    this.CONSUME(K.owned);
    this.CONSUME(K.by);
    const roles = this.SUBRULE(this.roleList);
    if (isDrop) {
      const cascade = this.SUBRULE(this.dropBehavior);
      return { kind: 'drop owned', roles, to: undefined, cascade, position };
    }
    this.CONSUME(K.to);
    const to = this.SUBRULE(this.roleName);
    return { kind: 'reassign owned', roles, to, cascade: false, position };
  });

  // -- GRANT and REVOKE -----------------------------------------------------------------------------------------

  protected readonly grant: Rule<Statement> = this.RULE('grant', (): Statement => {
    const position = this.here();
    const isGrant = this.SUBRULE(this.grantWord);
    const optionFor = isGrant ? undefined : this.SUBRULE(this.optionFor);
    const privileges = this.SUBRULE(this.privileges);
    const target = this.OPTION(() => {
      this.CONSUME(K.on);
      return this.SUBRULE(this.grantTarget);
    });
    if (!this.RECORDING_PHASE && target === undefined) {
      const [wrong] = privileges.filter(({ name }) => name === 'all');
      if (wrong !== undefined) throw this.syntaxErrorAt(this.LA(1));
    }
    const grantees = this.SUBRULE(this.grantees, { ARGS: [isGrant] });
    const withOption = isGrant ? this.SUBRULE(this.withOption) : undefined;
    const grantedBy = this.OPTION1(() => {
      this.CONSUME(K.granted);
      this.CONSUME(K.by);
      return this.SUBRULE(this.roleName);
    });
    const cascade = isGrant ? false : this.SUBRULE(this.dropBehavior);
    const option = optionFor ?? withOption;
    const isMembership = target === undefined;
    if (!this.RECORDING_PHASE && option !== undefined && (option === 'admin') !== isMembership) {
      throw this.errorAt(position, `syntax error at or near "${option.toUpperCase()}"`);
    }
    if (target !== undefined) {
      const isOption = option !== undefined;
      const change = { isGrant, privileges, grantees, isOption, cascade };
      return { kind: 'grant', ...change, target, grantedBy, position };
    }
    const roles = privileges.map(({ name, position: at }) => ({ name, position: at }));
    const rest = { isAdmin: option !== undefined, grantedBy, cascade, position };
    return { kind: 'grant role', isGrant, isAlterGroup: false, roles, members: grantees, ...rest };
  });

  protected readonly grantWord: Rule<boolean> = this.RULE('grantWord', (): boolean =>
    this.OR([
      { ALT: () => (this.CONSUME(K.grant), true) },
      { ALT: () => (this.CONSUME(K.revoke), false) },
    ]),
  );

  /** GRANT OPTION FOR, ADMIN OPTION FOR */
  protected readonly optionFor: Rule<'grant' | 'admin' | undefined> = this.RULE('optionFor', () =>
    this.OPTION({
      GATE: () => this.isSecond(K.option),
      DEF: () => {
        const what = this.SUBRULE(this.optionWord);
        this.CONSUME(K.for);
        return what;
      },
    }),
  );

  protected readonly withOption: Rule<'grant' | 'admin' | undefined> = this.RULE('withOption', () =>
    this.OPTION(() => {
      this.CONSUME(K.with);
      return this.SUBRULE(this.optionWord);
    }),
  );

  protected readonly optionWord: Rule<'grant' | 'admin'> = this.RULE('optionWord', () => {
    const what = this.OR<'grant' | 'admin'>([
      { ALT: () => (this.CONSUME(K.grant), 'grant') },
      { ALT: () => (this.CONSUME(K.admin), 'admin') },
    ]);
    this.CONSUME(K.option);
    return what;
  });

  protected readonly grantees: Rule<RoleSpec[], [isGrant: boolean]> = this.RULE(
    'grantees',
    (isGrant: boolean): RoleSpec[] => {
      this.OR([
        { GATE: () => isGrant, ALT: () => this.CONSUME(K.to) },
        { GATE: () => !isGrant, ALT: () => this.CONSUME(K.from) },
      ]);
      const roles: RoleSpec[] = [];
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          this.OPTION(() => this.CONSUME(K.group));
          roles.push(this.SUBRULE(this.roleName));
        },
      });
      return roles;
    },
  );

  /** Parses the list after GRANT or REVOKE. It holds privileges if ON follows, and role names otherwise. */
  protected readonly privileges: Rule<Privilege[]> = this.RULE('privileges', (): Privilege[] => {
    const privileges: Privilege[] = [];
    this.AT_LEAST_ONE_SEP({
      SEP: T.Comma,
      DEF: () => {
        const position = this.here();
        const name = this.SUBRULE(this.privilegeName);
        const columns = this.OPTION(() => this.SUBRULE(this.parenthesizedNames)) ?? [];
        privileges.push({ name, columns, position });
      },
    });
    const misplaced = privileges.length < 2 ? undefined : privileges.find(isAll);
    if (misplaced !== undefined && !this.RECORDING_PHASE) {
      throw this.errorAt(misplaced.position, 'syntax error at or near "all"');
    }
    return privileges;
  });

  protected readonly privilegeName: Rule<string> = this.RULE('privilegeName', (): string =>
    this.OR<string>([
      {
        ALT: () => {
          this.CONSUME(K.all);
          this.OPTION(() => this.CONSUME(K.privileges));
          return 'all';
        },
      },
      { ALT: () => valueOf(this.CONSUME(K.select)) },
      { ALT: () => valueOf(this.CONSUME(K.references)) },
      { ALT: () => valueOf(this.CONSUME(K.create)) },
      {
        GATE: () => this.isNext(K.alter) && this.isSecond(K.system),
        ALT: () => {
          this.CONSUME(K.alter);
          this.CONSUME(K.system);
          return 'alter system';
        },
      },
      { ALT: () => this.SUBRULE(this.identifier).name },
    ]),
  );

  protected readonly grantTarget: Rule<GrantTarget> = this.RULE('grantTarget', (): GrantTarget => {
    const none = { isInSchema: false, functions: [] };
    return this.OR<GrantTarget>([
      {
        ALT: () => {
          this.CONSUME(K.all);
          const kind = this.SUBRULE(this.objectsWord);
          this.CONSUME(K.in);
          this.CONSUME(K.schema);
          return { kind, isInSchema: true, names: this.SUBRULE(this.plainNames), functions: [] };
        },
      },
      {
        GATE: () => this.#isKindNext(),
        ALT: () => {
          const kind = this.SUBRULE(this.functionWord);
          const functions: FunctionName[] = [];
          this.AT_LEAST_ONE_SEP({
            SEP: T.Comma,
            DEF: () => {
              functions.push(this.SUBRULE(this.functionName));
            },
          });
          return { kind, isInSchema: false, names: [], functions };
        },
      },
      {
        GATE: () => this.#isKindNext(),
        ALT: () => {
          const token = this.OR1([
            { ALT: () => this.CONSUME(K.sequence) },
            { ALT: () => this.CONSUME(K.database) },
            { ALT: () => this.CONSUME1(K.schema) },
            { ALT: () => this.CONSUME(K.type) },
            { ALT: () => this.CONSUME(K.domain) },
            { ALT: () => this.CONSUME(K.language) },
            { ALT: () => this.CONSUME(K.tablespace) },
            { ALT: () => this.CONSUME(K.parameter) },
            { ALT: () => this.CONSUME(K.foreign) },
            { ALT: () => this.CONSUME(K.large) },
          ]);
          // Quorate has no foreign data wrappers, foreign servers or large objects.
          const isOther = valueOf(token) === 'foreign' || valueOf(token) === 'large';
          if (isOther) this.refuse(token.startOffset, `GRANT on ${valueOf(token)} objects`);
          const names = this.SUBRULE(this.qualifiedNameList);
          return { kind: valueOf(token), names, ...none };
        },
      },
      {
        ALT: () => {
          this.OPTION(() => this.CONSUME(K.table));
          return { kind: 'table', names: this.SUBRULE1(this.qualifiedNameList), ...none };
        },
      },
    ]);
  });

  /** A table can be named `type` or `schema`, so such a word is an object type only if a name follows it. */
  #isKindNext(): boolean {
    return T.COLUMN_NAMES.has(this.LA(2).tokenType);
  }

  protected readonly objectsWord: Rule<string> = this.RULE('objectsWord', (): string =>
    this.OR<string>([
      { ALT: () => (this.CONSUME(K.tables), 'table') },
      { ALT: () => (this.CONSUME(K.sequences), 'sequence') },
      { ALT: () => (this.CONSUME(K.functions), 'function') },
      { ALT: () => (this.CONSUME(K.procedures), 'procedure') },
      { ALT: () => (this.CONSUME(K.routines), 'routine') },
    ]),
  );

  protected readonly functionWord: Rule<string> = this.RULE('functionWord', (): string =>
    this.OR<string>([
      { ALT: () => valueOf(this.CONSUME(K.function)) },
      { ALT: () => valueOf(this.CONSUME(K.procedure)) },
      { ALT: () => valueOf(this.CONSUME(K.routine)) },
    ]),
  );

  protected readonly plainNames: Rule<QualifiedName[]> = this.RULE('plainNames', () => {
    const names = this.SUBRULE(this.identifierList);
    return this.list(names).map((name) => ({ ...name, catalog: undefined, schema: undefined }));
  });

  protected readonly functionName: Rule<FunctionName> = this.RULE('functionName', () => {
    const name = this.SUBRULE(this.qualifiedName);
    const args = this.OPTION(() => this.SUBRULE(this.argumentTypes));
    return { name, args };
  });

  // -- ALTER DEFAULT PRIVILEGES ---------------------------------------------------------------------------------

  protected readonly alterDefaults: Rule<Statement> = this.RULE('alterDefaults', (): Statement => {
    const position = this.CONSUME(K.alter).startOffset;
    this.CONSUME(K.default);
    this.CONSUME(K.privileges);
    const roles: RoleSpec[] = [];
    const schemas: Identifier[] = [];
    this.MANY(() => {
      this.OR([
        {
          ALT: () => {
            this.CONSUME(K.for);
            this.OR1([{ ALT: () => this.CONSUME(K.role) }, { ALT: () => this.CONSUME(K.user) }]);
            roles.push(...this.list(this.SUBRULE(this.roleList)));
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.in);
            this.CONSUME(K.schema);
            schemas.push(...this.list(this.SUBRULE(this.identifierList)));
          },
        },
      ]);
    });
    const isGrant = this.SUBRULE(this.grantWord);
    const optionFor = isGrant ? undefined : this.SUBRULE(this.optionFor);
    const privileges = this.SUBRULE(this.privileges);
    this.CONSUME(K.on);
    const target = this.OR2<string>([
      { ALT: () => (this.CONSUME(K.tables), 'table') },
      { ALT: () => (this.CONSUME(K.sequences), 'sequence') },
      { ALT: () => (this.CONSUME(K.functions), 'function') },
      { ALT: () => (this.CONSUME(K.routines), 'function') },
      { ALT: () => (this.CONSUME(K.types), 'type') },
      { ALT: () => (this.CONSUME(K.schemas), 'schema') },
    ]);
    const grantees = this.SUBRULE(this.grantees, { ARGS: [isGrant] });
    const withOption = isGrant ? this.SUBRULE(this.withOption) : undefined;
    const cascade = isGrant ? false : this.SUBRULE(this.dropBehavior);
    const isOption = (optionFor ?? withOption) !== undefined;
    const change = { isGrant, privileges, grantees, isOption, cascade };
    return { kind: 'alter default privileges', ...change, roles, schemas, target, position };
  });
}
