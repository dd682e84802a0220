/** Roles and privileges: CREATE, ALTER, DROP ROLE; GRANT, REVOKE; ALTER DEFAULT PRIVILEGES; REASSIGN and DROP OWNED. */
import type {
  AlterRole,
  CreateRole,
  GrantTarget,
  Privilege,
  RoleOption,
  RoleSpec,
  MembershipOptions,
} from '../../ast/ast-roles.ts';
import type { ResetVariable, SetVariable, Statement } from '../../ast/ast-statement.ts';
import type { Identifier, QualifiedName } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { sessionGrammar } from '../commands/session.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { optionGrammar } from './options.ts';
import { signatureGrammar } from './signatures.ts';

const isAll = ({ name }: Privilege): boolean => name === 'all';

/**
 * Role options that the lexer treats as identifiers, each with an optional `no` prefix. INHERIT is a keyword, but
 * NOINHERIT is not.
 */
const FLAGS = /^(no)?(superuser|createrole|replication|createdb|login|bypassrls|inherit)$/;

export function roleGrammar($: Parser) {
  const dispatch = $.use(dispatchGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const sessionRules = $.use(sessionGrammar);
  const signatureRules = $.use(signatureGrammar);

  const rules = $.rules({
    roleWord: (): CreateRole['word'] =>
      $.OR<CreateRole['word']>([
        { ALT: () => ($.CONSUME(K.role), 'role') },
        { ALT: () => ($.CONSUME(K.user), 'user') },
        { ALT: () => ($.CONSUME(K.group), 'group') },
      ]),

    createRole: (): Statement => {
      const position = $.CONSUME(K.create).startOffset;
      const word = $.SUBRULE(rules.roleWord);
      const role = $.SUBRULE(nameRules.roleName);
      $.OPTION(() => $.CONSUME(K.with));
      const options: RoleOption[] = [];
      $.MANY(() => {
        options.push($.SUBRULE(rules.roleOption, { ARGS: [true] }));
      });
      return { kind: 'create role', word, role, options, position };
    },

    roleOption: (isNew: boolean): RoleOption => {
      const position = $.here();
      let roles: readonly RoleSpec[] = [];
      let value: string | undefined;
      const name = $.OR<string>([
        {
          ALT: () => {
            $.OPTION(() => $.CONSUME(K.encrypted));
            $.CONSUME(K.password);
            value = $.OR1<string | undefined>([
              { ALT: () => valueOf($.CONSUME(T.StringLiteral)) },
              { ALT: () => ($.CONSUME(K.null), undefined) },
            ]);
            return 'password';
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.unencrypted);
            $.CONSUME1(K.password);
            $.CONSUME1(T.StringLiteral);
            const hint = 'Remove UNENCRYPTED to store the password in encrypted form instead.';
            $.refuseAs(position, 'UNENCRYPTED PASSWORD is no longer supported', hint);
            return 'password';
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.connection);
            $.CONSUME(K.limit);
            value = $.SUBRULE(optionRules.signedNumber);
            return 'connection limit';
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.valid);
            $.CONSUME(K.until);
            value = valueOf($.CONSUME2(T.StringLiteral));
            return 'valid until';
          },
        },
        { ALT: () => ($.CONSUME(K.inherit), 'inherit') },
        {
          GATE: () => isNew,
          ALT: () => {
            $.CONSUME(K.sysid);
            value = $.SUBRULE1(optionRules.signedNumber);
            return 'sysid';
          },
        },
        {
          GATE: () => isNew,
          ALT: () => {
            $.CONSUME(K.in);
            $.SUBRULE(rules.roleWord);
            roles = $.SUBRULE(nameRules.roleList);
            return 'in role';
          },
        },
        {
          GATE: () => isNew,
          ALT: () => {
            $.CONSUME(K.admin);
            roles = $.SUBRULE1(nameRules.roleList);
            return 'admin';
          },
        },
        {
          GATE: () => isNew || $.isNext(K.user),
          ALT: () => {
            $.SUBRULE1(rules.roleWord);
            roles = $.SUBRULE2(nameRules.roleList);
            return 'role';
          },
        },
        {
          ALT: () => {
            const token = $.CONSUME(T.Identifier);
            if (!$.RECORDING_PHASE && !FLAGS.test(valueOf(token))) {
              throw $.errorAt(position, `unrecognized role option "${valueOf(token)}"`);
            }
            return valueOf(token);
          },
        },
      ]);
      const flag = FLAGS.exec(name);
      if (flag === null) return { name, isOn: true, value, roles, position };
      return { name: flag[2] ?? '', isOn: flag[1] === undefined, value, roles, position };
    },

    alterRole: (): Statement => {
      const position = $.CONSUME(K.alter).startOffset;
      const word = $.SUBRULE(rules.roleWord);
      const role = $.OR<RoleSpec | undefined>([
        { ALT: () => ($.CONSUME(K.all), undefined) },
        { ALT: () => $.SUBRULE(nameRules.roleName) },
      ]);
      return $.OR1<Statement>([
        {
          ALT: () => {
            $.CONSUME(K.rename);
            $.CONSUME(K.to);
            const name = $.SUBRULE1(nameRules.roleName);
            return { kind: 'alter role', role, change: { kind: 'rename', name }, position };
          },
        },
        {
          GATE: () => word === 'group' && role !== undefined,
          ALT: () => {
            const isGrant = $.OR2<boolean>([
              { ALT: () => ($.CONSUME(K.add), true) },
              { ALT: () => ($.CONSUME(K.drop), false) },
            ]);
            $.CONSUME(K.user);
            const members = $.SUBRULE(nameRules.roleList);
            const rest = { options: {}, grantedBy: undefined, cascade: false, position };
            const roles = role === undefined ? [] : [role];
            return { kind: 'grant role', isGrant, isAlterGroup: true, roles, members, ...rest };
          },
        },
        {
          GATE: () => $.isNext(K.in) || $.isNext(K.set) || $.isNext(K.reset),
          ALT: () => {
            const change = $.SUBRULE(rules.roleSetting);
            return { kind: 'alter role', role, change, position };
          },
        },
        {
          ALT: () => {
            if (role === undefined && !$.RECORDING_PHASE) throw $.syntaxErrorAt($.LA(1));
            $.OPTION(() => $.CONSUME(K.with));
            const options: RoleOption[] = [];
            $.MANY(() => {
              options.push($.SUBRULE(rules.roleOption, { ARGS: [false] }));
            });
            return { kind: 'alter role', role, change: { kind: 'options', options }, position };
          },
        },
      ]);
    },

    roleSetting: (): AlterRole['change'] => {
      const database = $.OPTION(() => {
        $.CONSUME(K.in);
        $.CONSUME(K.database);
        return $.SUBRULE(nameRules.identifier).name;
      });
      const setting = $.OR([
        { ALT: () => $.SUBRULE(sessionRules.set) },
        { ALT: () => $.SUBRULE(sessionRules.resetVariable) },
      ]) as SetVariable | ResetVariable;
      return { kind: 'setting', database, setting };
    },

    dropRole: (): Statement => {
      const position = $.CONSUME(K.drop).startOffset;
      $.SUBRULE(rules.roleWord);
      const ifExists = $.SUBRULE(optionRules.ifExists);
      const roles = $.SUBRULE(nameRules.roleList);
      return { kind: 'drop role', roles, ifExists, position };
    },

    ownedObjects: (): Statement => {
      const position = $.here();
      const isDrop = $.OR([
        { ALT: () => ($.CONSUME(K.drop), true) },
        { ALT: () => ($.CONSUME(K.reassign), false) },
      ]);
      $.CONSUME(K.owned);
      $.CONSUME(K.by);
      const roles = $.SUBRULE(nameRules.roleList);
      if (isDrop) {
        const cascade = $.SUBRULE(optionRules.dropBehavior);
        return { kind: 'drop owned', roles, to: undefined, cascade, position };
      }
      $.CONSUME(K.to);
      const to = $.SUBRULE(nameRules.roleName);
      return { kind: 'reassign owned', roles, to, cascade: false, position };
    },

    // -- GRANT and REVOKE -----------------------------------------------------------------------------------------

    grant: (): Statement => {
      const position = $.here();
      const isGrant = $.SUBRULE(rules.grantWord);
      const optionFor = isGrant ? undefined : $.SUBRULE(rules.optionFor);
      const privileges = $.SUBRULE(rules.privileges);
      const target = $.OPTION(() => {
        $.CONSUME(K.on);
        return $.SUBRULE(rules.grantTarget);
      });
      if (!$.RECORDING_PHASE && target === undefined) {
        const [wrong] = privileges.filter(({ name }) => name === 'all');
        if (wrong !== undefined) throw $.syntaxErrorAt($.LA(1));
      }
      const grantees = $.SUBRULE(rules.grantees, { ARGS: [isGrant] });
      const isMembership = target === undefined;
      const given = $.OPTION2({
        GATE: () => isGrant && isMembership,
        DEF: () => $.SUBRULE(rules.membershipOptions),
      });
      const withOption = isGrant ? $.SUBRULE(rules.withOption) : undefined;
      const grantedBy = $.OPTION1(() => {
        $.CONSUME(K.granted);
        $.CONSUME(K.by);
        return $.SUBRULE(nameRules.roleName);
      });
      const cascade = isGrant ? false : $.SUBRULE(optionRules.dropBehavior);
      const option = optionFor ?? withOption;
      if (!$.RECORDING_PHASE && option !== undefined && (option !== 'grant') !== isMembership) {
        throw $.errorAt(position, `syntax error at or near "${option.toUpperCase()}"`);
      }
      if (target !== undefined) {
        const isOption = option !== undefined;
        const change = { isGrant, privileges, grantees, isOption, cascade };
        return { kind: 'grant', ...change, target, grantedBy, position };
      }
      const roles = privileges.map(({ name, position: at }) => ({ name, position: at }));
      const options = given ?? (option === undefined ? {} : { [option]: false });
      const rest = { options, grantedBy, cascade, position };
      return {
        kind: 'grant role',
        isGrant,
        isAlterGroup: false,
        roles,
        members: grantees,
        ...rest,
      };
    },

    /** `WITH ADMIN OPTION, INHERIT FALSE` */
    membershipOptions: (): MembershipOptions => {
      const options: Record<string, boolean> = {};
      $.CONSUME(K.with);
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const word = $.CONSUME(T.ColumnLabel);
          const name = valueOf(word);
          if (!$.RECORDING_PHASE && !['admin', 'inherit', 'set'].includes(name))
            throw $.errorAt(word.startOffset, `unrecognized role option "${name}"`);
          options[name] = $.OR([
            { ALT: () => ($.CONSUME(K.option), true) },
            { ALT: () => ($.CONSUME(K.true), true) },
            { ALT: () => ($.CONSUME(K.false), false) },
          ]);
        },
      });
      return options;
    },

    grantWord: (): boolean =>
      $.OR([
        { ALT: () => ($.CONSUME(K.grant), true) },
        { ALT: () => ($.CONSUME(K.revoke), false) },
      ]),

    /** GRANT OPTION FOR, ADMIN OPTION FOR */
    optionFor: (): 'grant' | keyof MembershipOptions | undefined =>
      $.OPTION({
        GATE: () => $.isSecond(K.option),
        DEF: () => {
          const what = $.SUBRULE(rules.optionWord);
          $.CONSUME(K.for);
          return what;
        },
      }),

    withOption: (): 'grant' | keyof MembershipOptions | undefined =>
      $.OPTION(() => {
        $.CONSUME(K.with);
        return $.SUBRULE(rules.optionWord);
      }),

    optionWord: (): 'grant' | keyof MembershipOptions => {
      const what = $.OR<'grant' | keyof MembershipOptions>([
        { ALT: () => ($.CONSUME(K.grant), 'grant') },
        { ALT: () => ($.CONSUME(K.admin), 'admin') },
        { ALT: () => ($.CONSUME(K.inherit), 'inherit') },
        { ALT: () => ($.CONSUME(K.set), 'set') },
      ]);
      $.CONSUME(K.option);
      return what;
    },

    grantees: (isGrant: boolean): RoleSpec[] => {
      $.OR([
        { GATE: () => isGrant, ALT: () => $.CONSUME(K.to) },
        { GATE: () => !isGrant, ALT: () => $.CONSUME(K.from) },
      ]);
      const roles: RoleSpec[] = [];
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          $.OPTION(() => $.CONSUME(K.group));
          roles.push($.SUBRULE(nameRules.roleName));
        },
      });
      return roles;
    },

    /** Parses the list after GRANT or REVOKE. It holds privileges if ON follows, and role names otherwise. */
    privileges: (): Privilege[] => {
      const privileges: Privilege[] = [];
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const position = $.here();
          const name = $.SUBRULE(rules.privilegeName);
          const columns = $.OPTION(() => $.SUBRULE(nameRules.parenthesizedNames)) ?? [];
          privileges.push({ name, columns, position });
        },
      });
      const misplaced = privileges.length < 2 ? undefined : privileges.find(isAll);
      if (misplaced !== undefined && !$.RECORDING_PHASE) {
        throw $.errorAt(misplaced.position, 'syntax error at or near "all"');
      }
      return privileges;
    },

    privilegeName: (): string =>
      $.OR<string>([
        {
          ALT: () => {
            $.CONSUME(K.all);
            $.OPTION(() => $.CONSUME(K.privileges));
            return 'all';
          },
        },
        { ALT: () => valueOf($.CONSUME(K.select)) },
        { ALT: () => valueOf($.CONSUME(K.references)) },
        { ALT: () => valueOf($.CONSUME(K.create)) },
        {
          GATE: () => $.isNext(K.alter) && $.isSecond(K.system),
          ALT: () => {
            $.CONSUME(K.alter);
            $.CONSUME(K.system);
            return 'alter system';
          },
        },
        { ALT: () => $.SUBRULE(nameRules.identifier).name },
      ]),

    grantTarget: (): GrantTarget => {
      const none = { isInSchema: false, functions: [] };
      return $.OR<GrantTarget>([
        {
          ALT: () => {
            $.CONSUME(K.all);
            const kind = $.SUBRULE(rules.objectsWord);
            $.CONSUME(K.in);
            $.CONSUME(K.schema);
            return { kind, isInSchema: true, names: $.SUBRULE(rules.plainNames), functions: [] };
          },
        },
        {
          GATE: () => isKindNext($),
          ALT: () => {
            const kind = $.SUBRULE(signatureRules.functionWord);
            const functions = $.commaSeparated(signatureRules.functionName);
            return { kind, isInSchema: false, names: [], functions };
          },
        },
        {
          GATE: () => isKindNext($),
          ALT: () => {
            const token = $.OR1([
              { ALT: () => $.CONSUME(K.sequence) },
              { ALT: () => $.CONSUME(K.database) },
              { ALT: () => $.CONSUME1(K.schema) },
              { ALT: () => $.CONSUME(K.type) },
              { ALT: () => $.CONSUME(K.domain) },
              { ALT: () => $.CONSUME(K.language) },
              { ALT: () => $.CONSUME(K.tablespace) },
              { ALT: () => $.CONSUME(K.parameter) },
              { ALT: () => $.CONSUME(K.foreign) },
            ]);
            // Quorate has no foreign data wrappers or foreign servers.
            if (valueOf(token) === 'foreign')
              $.refuse(token.startOffset, 'GRANT on foreign objects');
            const names = $.SUBRULE(nameRules.qualifiedNameList);
            return { kind: valueOf(token), names, ...none };
          },
        },
        {
          GATE: () => $.isSecond(K.object),
          ALT: () => {
            $.CONSUME(K.large);
            $.CONSUME(K.object);
            return { kind: 'large object', names: $.SUBRULE(rules.largeObjectNames), ...none };
          },
        },
        {
          ALT: () => {
            $.OPTION(() => $.CONSUME(K.table));
            return { kind: 'table', names: $.SUBRULE1(nameRules.qualifiedNameList), ...none };
          },
        },
      ]);
    },

    largeObjectNames: (): QualifiedName[] => $.commaSeparated(rules.largeObjectName),

    largeObjectName: (): QualifiedName => {
      const position = $.here();
      return {
        catalog: undefined,
        schema: undefined,
        name: $.SUBRULE(optionRules.signedNumber),
        position,
      };
    },

    alterLargeObject: (position: number): Statement => {
      $.CONSUME(K.large);
      $.CONSUME(K.object);
      const oid = $.SUBRULE(optionRules.signedNumber);
      $.CONSUME(K.owner);
      $.CONSUME(K.to);
      return { kind: 'alter large object', oid, owner: $.SUBRULE(nameRules.roleName), position };
    },

    objectsWord: (): string =>
      $.OR<string>([
        { ALT: () => ($.CONSUME(K.tables), 'table') },
        { ALT: () => ($.CONSUME(K.sequences), 'sequence') },
        { ALT: () => ($.CONSUME(K.functions), 'function') },
        { ALT: () => ($.CONSUME(K.procedures), 'procedure') },
        { ALT: () => ($.CONSUME(K.routines), 'routine') },
      ]),

    plainNames: (): QualifiedName[] => {
      const names = $.SUBRULE(nameRules.identifierList);
      return $.list(names).map((name) => ({ ...name, catalog: undefined, schema: undefined }));
    },

    // -- ALTER DEFAULT PRIVILEGES ---------------------------------------------------------------------------------

    alterDefaults: (): Statement => {
      const position = $.CONSUME(K.alter).startOffset;
      $.CONSUME(K.default);
      $.CONSUME(K.privileges);
      const roles: RoleSpec[] = [];
      const schemas: Identifier[] = [];
      $.MANY(() => {
        $.OR([
          {
            ALT: () => {
              $.CONSUME(K.for);
              $.OR1([{ ALT: () => $.CONSUME(K.role) }, { ALT: () => $.CONSUME(K.user) }]);
              roles.push(...$.list($.SUBRULE(nameRules.roleList)));
            },
          },
          {
            ALT: () => {
              $.CONSUME(K.in);
              $.CONSUME(K.schema);
              schemas.push(...$.list($.SUBRULE(nameRules.identifierList)));
            },
          },
        ]);
      });
      const isGrant = $.SUBRULE(rules.grantWord);
      const optionFor = isGrant ? undefined : $.SUBRULE(rules.optionFor);
      const privileges = $.SUBRULE(rules.privileges);
      $.CONSUME(K.on);
      const target = $.OR2<string>([
        { ALT: () => ($.CONSUME(K.tables), 'table') },
        { ALT: () => ($.CONSUME(K.sequences), 'sequence') },
        { ALT: () => ($.CONSUME(K.functions), 'function') },
        { ALT: () => ($.CONSUME(K.routines), 'function') },
        { ALT: () => ($.CONSUME(K.types), 'type') },
        { ALT: () => ($.CONSUME(K.schemas), 'schema') },
        { ALT: () => ($.CONSUME(K.large), $.CONSUME(K.objects), 'large object') },
      ]);
      const grantees = $.SUBRULE(rules.grantees, { ARGS: [isGrant] });
      const withOption = isGrant ? $.SUBRULE(rules.withOption) : undefined;
      const cascade = isGrant ? false : $.SUBRULE(optionRules.dropBehavior);
      const isOption = (optionFor ?? withOption) !== undefined;
      const change = { isGrant, privileges, grantees, isOption, cascade };
      return { kind: 'alter default privileges', ...change, roles, schemas, target, position };
    },
  });

  // These rules parse their own first keyword, because CREATE ROLE has no modifiers and is not a schema element.
  dispatch.addStatement(rules.createRole, () => isRoleSecond($));
  dispatch.addStatement(rules.alterRole, () => isRoleSecond($));
  dispatch.addStatement(rules.dropRole, () => isRoleSecond($));
  dispatch.addStatement(rules.ownedObjects, () => $.isSecond(K.owned));
  dispatch.addStatement(rules.alterDefaults, () => $.isSecond(K.default));
  dispatch.addStatement(rules.grant);
  dispatch.addAlter(rules.alterLargeObject);
  return rules;
}

/**
 * Checks whether the token after CREATE, ALTER or DROP is ROLE, GROUP or USER. USER MAPPING is a different statement.
 */
function isRoleSecond($: Parser): boolean {
  const second = $.LA(2).tokenType;
  if (second === K.user) return $.LA(3).tokenType !== K.mapping;
  return second === K.role || second === K.group;
}

/** A table can be named `type` or `schema`, so such a word is an object type only if a name follows it. */
function isKindNext($: Parser): boolean {
  return T.COLUMN_NAMES.has($.LA(2).tokenType);
}
