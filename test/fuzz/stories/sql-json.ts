/** Stories of SQL/JSON. Some queries are stored as views first, which also tests how they are printed and parsed again. */
import type { Grammar } from '../grammar/grammar.ts';
import type { StoryGenerator } from './story.ts';

/** The alternatives of each rule, separated by `|`. */
const RULES = {
  number: '0|1|-2|1.5|2.50|12345.678|3000000000|1e20',
  time: `"2024-02-29"|"12:34:56.789"|"23:59:59.9+05:30"|"2024-02-29 23:34:56.55"|"2024-07-01T01:02:03.456-08"|
    "2024-01-01T00:00:00Z"|"2024-01-01 10:00:00EST"`,
  scalar:
    '#number|#number|"#number"|#time|null|true|false|"abc"|"yes"|""|" 1"|"{1,2}"|"[1]"|"(1,x)"|"nan"',
  item: '#scalar|#scalar|#scalar|[]|{}|[#number, #number]|[#item, #scalar]|#object',
  object: '{"a": #item}|{"a": #scalar, "b": [#item, #item]}|{"b": #scalar, "b": #scalar}',
  document: `'#item'|jsonb '#object'|json '#object'|'[#object, #object]'|'#item' format json|doc|doc|null`,
  method: `bigint()|boolean()|decimal()|decimal(4, 1)|decimal(+3, -1)|integer()|number()|string()|#timeMethod`,
  timeMethod: `date()|time()|time(1)|time_tz()|time_tz(0)|timestamp()|timestamp(1)|timestamp_tz()|timestamp_tz(2)|
    datetime()`,
  steps: '$|$|$.a|$.a|$.b[*]|$[*]|$.*|$[0x0]|$.c|$x|$[*] ? (@ > $x)|$.a + 1_0',
  path: `'#steps'|'#steps'|'strict #steps'|'(#steps).#method'`,
  value: `1|2.50|'a'|true|null|null::int|id|doc|array[1, 2]|row(1, 'x')|date '2024-01-31'|json '#item'|jsonb '#item'|
    '#item' format json|timestamptz '2024-01-31 10:00+02'|json_array(id)`,
  passing: 'passing #value as x|passing 1 as y, #number as x',
  // After a row with NULL, PostgreSQL 18.6 returns NULL for later rows of JSON_VALUE with RETURNING json or jsonb.
  type: '#sqlType|#sqlType|#sqlType|#sqlType|json|jsonb',
  sqlType: `int|int|text|text|bigint|numeric(4, 1)|float8|bool|char(3)|varchar(4)|date|timestamptz|int[]|text[]|
    bytea|pair|pair[]|positive|required`,
  returning: '|returning #type|returning #type',
  default: `error|null|default '1'|default 7|default 2 - 3|default null|default '"1"'::jsonb`,
  valueBehaviors:
    '||error on error|#default on empty|#default on error|#default on empty #default on error',
  empty: '#default|empty|empty array|empty object',
  queryBehaviors: '||error on error|#empty on empty|#empty on empty #empty on error',
  existsBehavior: '|true on error|false on error|unknown on error|error on error',
  wrapper:
    '||with wrapper|with conditional array wrapper|without wrapper|omit quotes|keep quotes on scalar string',
  onNull: '|null on null|absent on null',
  unique: '|with unique keys|with unique|without unique keys',
  output:
    '||returning jsonb|returning json|returning text|returning bytea format json|returning varchar(9)',
  key: `'a'|'a'|'b'|1|id|true|nullif(id, 2)`,
  pairs: '#key : #value|#key value #value, #pairs',
  text: `'#item'|'#object'|'#item,'|'#object'::bytea|doc::text|null`,
  expression: `json_value(#document, #path #passing returning #sqlType #valueBehaviors)|
    json_query(#document, #path #passing #returning #wrapper #queryBehaviors)|
    json_value('#scalar', '$' #returning #valueBehaviors)|json_query('#item', '$' #returning #wrapper #queryBehaviors)|
    json_exists(#document, #path #passing #existsBehavior)|#constructor|#constructor|#pathCall`,
  pathCall: `jsonb_path_query_array_tz('#item', '$.#method')|jsonb_path_query_first_tz('#time', '$.#timeMethod')|
    jsonb_path_query_first('#scalar', '$.#method.type()')|#path::jsonpath`,
  itemType: '|value|scalar|array|object',
  constructor: `json_object(#pairs #onNull #unique #output)|json_array(#value, #value #onNull #output)|
    json_array(select doc from docs d where d.id < docs.id order by id desc #output)|json(#text #unique)|
    json_serialize(#text #output)|json_scalar(#number)|#text is json #itemType #unique|doc is not json #itemType|
    json_strip_nulls('#item', id = 1)|jsonb_strip_nulls(doc, true)|jsonb_populate_record_valid(null::pair, '#item')`,
  aggregate: `json_arrayagg(#value #onNull #output)|json_objectagg(#key : #value #onNull #unique #output)|
    json_agg_strict(doc -> 'a')|jsonb_object_agg_unique_strict(id % 2, doc -> 'b')`,
  column: `#type|#type path #path #valueBehaviors|#type path #path #wrapper|jsonb path #path #queryBehaviors|
    text format json path #path|#type exists path #path #existsBehavior`,
  nested: `|, nested #path columns (m for ordinality, c #column)|
    , nested path '$.b[*]' as p columns (c #column, nested '$[*]' columns (d text path '$')), nested '$.*' columns (e json path '$')`,
  table: `json_table(#document, #path #passing columns (n for ordinality, a #column #nested, b text) #tableBehavior) t`,
  tableBehavior: '||empty on error|error on error',
  query: `select id, #expression as v from docs|select id, #expression as v from docs|select id, #expression as v from docs|
    select t.* from docs, #table where id = 2|select id, t.* from docs left join #table on true|#aggregation`,
  aggregation: `select #aggregate filter (where id <> 2) from docs|select #aggregate over (order by id) from docs|
    select json_arrayagg(#value order by id desc #onNull #output) from docs`,
};

const GRAMMAR: Grammar = Object.fromEntries(
  Object.entries(RULES).map(([name, rule]) => [name, rule.split(/\|\s*/)]),
);

export const sqlJsonStory: StoryGenerator = (dice) => ({
  setup: [
    `set time zone '${dice.pick(['UTC', 'Asia/Kolkata'])}'`,
    'create domain positive as int check (value > 0)',
    'create domain required as text not null',
    'create type pair as (a positive, b text)',
    'create table docs (id int primary key, doc jsonb)',
    dice.expand(
      GRAMMAR,
      `insert into docs values (1, '#object'), (2, '[#object, #item]'), (3, '#item')`,
    ),
  ],
  statements: dice
    .several(40, 40, (i) => {
      const query = dice.expand(GRAMMAR, '#query');
      return dice.chance(0.2) ? [`create view v${i} as ${query}`, `select * from v${i}`] : [query];
    })
    .flat(),
  contents: [],
});
