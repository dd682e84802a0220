/** `pg_get_catalog_foreign_keys`: the foreign key relationships between the tables of `pg_catalog`. */
import { listArray } from '../../types/array.ts';
import { columnOfText } from '../../types/column-text.ts';
import type { Datum } from '../../types/datum.ts';
import { REGCLASS, recordOf } from '../../types/sql-type.ts';
import type { EvalContext } from '../eval-context.ts';
import type { SetEntry } from '../set-functions.ts';

/**
 * Each entry is a referenced key followed by all columns that reference it. Table names omit the `pg_` prefix. `[]`
 * means that the last column is an array, and `?` that it may be 0 for no reference.
 */
const REFERENCES = `
am.oid class.relam? opfamily.opfmethod opclass.opcmethod amop.amopmethod
attribute.attrelid,attnum attrdef.adrelid,adnum constraint.conrelid,conkey[]? constraint.confrelid,confkey[]
  index.indrelid,indkey[]? statistic.starelid,staattnum statistic_ext.stxrelid,stxkeys[] trigger.tgrelid,tgattr[]
  partitioned_table.partrelid,partattrs[]?
authid.oid proc.proowner type.typowner class.relowner operator.oprowner opfamily.opfowner opclass.opcowner
  language.lanowner largeobject_metadata.lomowner statistic_ext.stxowner event_trigger.evtowner namespace.nspowner
  conversion.conowner database.datdba db_role_setting.setrole? tablespace.spcowner auth_members.roleid
  auth_members.member auth_members.grantor ts_config.cfgowner ts_dict.dictowner extension.extowner
  foreign_data_wrapper.fdwowner foreign_server.srvowner user_mapping.umuser? policy.polroles[]?
  default_acl.defaclrole collation.collowner publication.pubowner subscription.subowner
class.oid type.typrelid? attribute.attrelid class.reltoastrelid? class.relrewrite? attrdef.adrelid
  constraint.conrelid? constraint.conindid? constraint.confrelid? inherits.inhrelid inherits.inhparent
  index.indexrelid index.indrelid statistic.starelid statistic_ext.stxrelid rewrite.ev_class trigger.tgrelid
  trigger.tgconstrrelid? trigger.tgconstrindid? description.classoid depend.classid depend.refclassid
  shdepend.classid shdepend.refclassid shdescription.classoid extension.extconfig[] foreign_table.ftrelid
  policy.polrelid init_privs.classoid seclabel.classoid shseclabel.classoid partitioned_table.partrelid
  partitioned_table.partdefid? sequence.seqrelid publication_rel.prrelid subscription_rel.srrelid
collation.oid type.typcollation? attribute.attcollation? index.indcollation[]? statistic.stacoll1?
  statistic.stacoll2? statistic.stacoll3? statistic.stacoll4? statistic.stacoll5? partitioned_table.partcollation[]?
  range.rngcollation?
constraint.oid constraint.conparentid? trigger.tgconstraint?
database.oid db_role_setting.setdatabase? shdepend.dbid? subscription.subdbid
foreign_data_wrapper.oid foreign_server.srvfdw
foreign_server.oid user_mapping.umserver foreign_table.ftserver
language.oid proc.prolang transform.trflang
largeobject_metadata.oid largeobject.loid
namespace.oid proc.pronamespace type.typnamespace class.relnamespace constraint.connamespace operator.oprnamespace
  opfamily.opfnamespace opclass.opcnamespace statistic_ext.stxnamespace conversion.connamespace
  ts_config.cfgnamespace ts_dict.dictnamespace ts_parser.prsnamespace ts_template.tmplnamespace
  extension.extnamespace default_acl.defaclnamespace? collation.collnamespace publication_namespace.pnnspid
opclass.oid index.indclass[] partitioned_table.partclass[] range.rngsubopc
operator.oid constraint.conpfeqop[] constraint.conppeqop[] constraint.conffeqop[] constraint.conexclop[]
  operator.oprcom? operator.oprnegate? amop.amopopr aggregate.aggsortop? statistic.staop1? statistic.staop2?
  statistic.staop3? statistic.staop4? statistic.staop5?
opfamily.oid opclass.opcfamily amop.amopfamily amop.amopsortfamily? amproc.amprocfamily
proc.oid proc.prosupport? type.typsubscript? type.typinput type.typoutput type.typreceive? type.typsend?
  type.typmodin? type.typmodout? type.typanalyze? operator.oprcode? operator.oprrest? operator.oprjoin? am.amhandler
  amproc.amproc language.lanplcallfoid? language.laninline? language.lanvalidator? aggregate.aggfnoid
  aggregate.aggtransfn aggregate.aggfinalfn? aggregate.aggcombinefn? aggregate.aggserialfn? aggregate.aggdeserialfn?
  aggregate.aggmtransfn? aggregate.aggminvtransfn? aggregate.aggmfinalfn? trigger.tgfoid event_trigger.evtfoid
  cast.castfunc? conversion.conproc ts_parser.prsstart ts_parser.prstoken ts_parser.prsend ts_parser.prsheadline?
  ts_parser.prslextype ts_template.tmplinit? ts_template.tmpllexize foreign_data_wrapper.fdwhandler?
  foreign_data_wrapper.fdwvalidator? range.rngcanonical? range.rngsubdiff? transform.trffromsql? transform.trftosql?
publication.oid publication_namespace.pnpubid publication_rel.prpubid
statistic_ext.oid statistic_ext_data.stxoid
subscription.oid subscription_rel.srsubid
tablespace.oid class.reltablespace? database.dattablespace
trigger.oid trigger.tgparentid?
ts_config.oid ts_config_map.mapcfg
ts_dict.oid ts_config_map.mapdict
ts_parser.oid ts_config.cfgparser
ts_template.oid ts_dict.dicttemplate
type.oid proc.provariadic? proc.prorettype proc.proargtypes[] proc.proallargtypes[] proc.protrftypes[] type.typelem?
  type.typarray? type.typbasetype? attribute.atttypid? class.reltype? class.reloftype? constraint.contypid?
  operator.oprleft? operator.oprright operator.oprresult? opclass.opcintype opclass.opckeytype? amop.amoplefttype
  amop.amoprighttype amproc.amproclefttype amproc.amprocrighttype aggregate.aggtranstype aggregate.aggmtranstype?
  cast.castsource cast.casttarget enum.enumtypid range.rngtypid range.rngsubtype range.rngmultitypid
  transform.trftype sequence.seqtypid
`;

function* references({ objectNames }: EvalContext): Iterable<Datum> {
  const columnsOf = (text: string): Datum[] => {
    const [table = '', columns = ''] = text.split(/[.[?]/);
    return [
      objectNames.oidOf(REGCLASS.oid, `pg_catalog.pg_${table}`),
      listArray(columns.split(',')),
    ];
  };
  for (const group of REFERENCES.trim().split(/\n(?=\S)/)) {
    const [key = '', ...referring] = group.split(/\s+/);
    for (const each of referring) {
      yield listArray([
        ...columnsOf(each),
        ...columnsOf(key),
        each.includes('[]'),
        each.includes('?'),
      ]);
    }
  }
}

const COLUMNS =
  'fktable:regclass fkcols:text[] pktable:regclass pkcols:text[] is_array:bool is_opt:bool';

export const CATALOG_REFERENCES: SetEntry = {
  name: 'pg_get_catalog_foreign_keys',
  argTypes: [],
  volatility: 'stable',
  resultType: recordOf(COLUMNS.split(' ').map(columnOfText)),
  rows: (_args, ctx) => [...references(ctx)],
};
