/**
 * How PostgreSQL defines its built-in functions, for `pg_get_functiondef`. The tables are keyed by name and argument
 * types. They list C function names that differ from the SQL name, the bodies of functions written in SQL, and
 * attributes that cannot be derived from Quorate's own function entries.
 */

export const C_NAMES = `
abs(float4) float4abs abs(float8) float8abs abs(int2) int2abs abs(int4) int4abs abs(int8) int8abs
abs(numeric) numeric_abs acldefault(char,oid) acldefault_sql acos(float8) dacos acosd(float8) dacosd
acosh(float8) dacosh age(timestamp,timestamp) timestamp_age age(timestamptz,timestamptz) timestamptz_age
array_fill(anyelement,_int4,_int4) array_fill_with_lower_bounds
array_position(anycompatiblearray,anycompatible,int4) array_position_start
array_to_json(anyarray,bool) array_to_json_pretty array_to_string(anyarray,text) array_to_text
array_to_string(anyarray,text,text) array_to_text_null asin(float8) dasin asind(float8) dasind asinh(float8) dasinh
atan(float8) datan atan2(float8,float8) datan2 atan2d(float8,float8) datan2d atand(float8) datand atanh(float8) datanh
bit_count(bytea) bytea_bit_count btrim(bytea,bytea) byteatrim btrim(text) btrim1
cardinality(anyarray) array_cardinality cbrt(float8) dcbrt ceil(float8) dceil ceil(numeric) numeric_ceil
ceiling(float8) dceil ceiling(numeric) numeric_ceil char_length(bpchar) bpcharlen char_length(text) textlen
character_length(bpchar) bpcharlen character_length(text) textlen concat(any) text_concat
concat_ws(text,any) text_concat_ws convert(bytea,name,name) pg_convert convert_from(bytea,name) pg_convert_from
convert_to(text,name) pg_convert_to cos(float8) dcos cosd(float8) dcosd cosh(float8) dcosh cot(float8) dcot
cotd(float8) dcotd current_setting(text) show_config_by_name current_setting(text,bool) show_config_by_name_missing_ok
date_bin(interval,timestamp,timestamp) timestamp_bin date_bin(interval,timestamptz,timestamptz) timestamptz_bin
date_part(text,interval) interval_part date_part(text,time) time_part date_part(text,timestamp) timestamp_part
date_part(text,timestamptz) timestamptz_part date_part(text,timetz) timetz_part
date_trunc(text,interval) interval_trunc date_trunc(text,timestamp) timestamp_trunc
date_trunc(text,timestamptz) timestamptz_trunc date_trunc(text,timestamptz,text) timestamptz_trunc_zone
decode(text,text) binary_decode div(numeric,numeric) numeric_div_trunc encode(bytea,text) binary_encode
enum_range(anyenum) enum_range_all enum_range(anyenum,anyenum) enum_range_bounds exp(float8) dexp
exp(numeric) numeric_exp extract(text,date) extract_date extract(text,interval) extract_interval
extract(text,time) extract_time extract(text,timestamp) extract_timestamp
extract(text,timestamptz) extract_timestamptz extract(text,timetz) extract_timetz factorial(int8) numeric_fac
floor(float8) dfloor floor(numeric) numeric_floor format(text) text_format_nv format(text,any) text_format
gcd(int4,int4) int4gcd gcd(int8,int8) int8gcd gcd(numeric,numeric) numeric_gcd
generate_series(int4,int4) generate_series_int4 generate_series(int4,int4,int4) generate_series_step_int4
generate_series(int8,int8) generate_series_int8 generate_series(int8,int8,int8) generate_series_step_int8
generate_series(numeric,numeric) generate_series_numeric
generate_series(numeric,numeric,numeric) generate_series_step_numeric
generate_series(timestamp,timestamp,interval) generate_series_timestamp
generate_series(timestamptz,timestamptz,interval) generate_series_timestamptz
generate_subscripts(anyarray,int4) generate_subscripts_nodir get_bit(bytea,int8) byteaGetBit
get_byte(bytea,int4) byteaGetByte has_any_column_privilege(name,oid,text) has_any_column_privilege_name_id
has_any_column_privilege(name,text,text) has_any_column_privilege_name_name
has_any_column_privilege(oid,oid,text) has_any_column_privilege_id_id
has_any_column_privilege(oid,text) has_any_column_privilege_id
has_any_column_privilege(oid,text,text) has_any_column_privilege_id_name
has_any_column_privilege(text,text) has_any_column_privilege_name
has_column_privilege(name,oid,int2,text) has_column_privilege_name_id_attnum
has_column_privilege(name,oid,text,text) has_column_privilege_name_id_name
has_column_privilege(name,text,int2,text) has_column_privilege_name_name_attnum
has_column_privilege(name,text,text,text) has_column_privilege_name_name_name
has_column_privilege(oid,int2,text) has_column_privilege_id_attnum
has_column_privilege(oid,oid,int2,text) has_column_privilege_id_id_attnum
has_column_privilege(oid,oid,text,text) has_column_privilege_id_id_name
has_column_privilege(oid,text,int2,text) has_column_privilege_id_name_attnum
has_column_privilege(oid,text,text) has_column_privilege_id_name
has_column_privilege(oid,text,text,text) has_column_privilege_id_name_name
has_column_privilege(text,int2,text) has_column_privilege_name_attnum
has_column_privilege(text,text,text) has_column_privilege_name_name
has_database_privilege(name,oid,text) has_database_privilege_name_id
has_database_privilege(name,text,text) has_database_privilege_name_name
has_database_privilege(oid,oid,text) has_database_privilege_id_id
has_database_privilege(oid,text) has_database_privilege_id
has_database_privilege(oid,text,text) has_database_privilege_id_name
has_database_privilege(text,text) has_database_privilege_name
has_foreign_data_wrapper_privilege(name,oid,text) has_foreign_data_wrapper_privilege_name_id
has_foreign_data_wrapper_privilege(name,text,text) has_foreign_data_wrapper_privilege_name_name
has_foreign_data_wrapper_privilege(oid,oid,text) has_foreign_data_wrapper_privilege_id_id
has_foreign_data_wrapper_privilege(oid,text) has_foreign_data_wrapper_privilege_id
has_foreign_data_wrapper_privilege(oid,text,text) has_foreign_data_wrapper_privilege_id_name
has_foreign_data_wrapper_privilege(text,text) has_foreign_data_wrapper_privilege_name
has_function_privilege(name,oid,text) has_function_privilege_name_id
has_function_privilege(name,text,text) has_function_privilege_name_name
has_function_privilege(oid,oid,text) has_function_privilege_id_id
has_function_privilege(oid,text) has_function_privilege_id
has_function_privilege(oid,text,text) has_function_privilege_id_name
has_function_privilege(text,text) has_function_privilege_name
has_language_privilege(name,oid,text) has_language_privilege_name_id
has_language_privilege(name,text,text) has_language_privilege_name_name
has_language_privilege(oid,oid,text) has_language_privilege_id_id
has_language_privilege(oid,text) has_language_privilege_id
has_language_privilege(oid,text,text) has_language_privilege_id_name
has_language_privilege(text,text) has_language_privilege_name
has_parameter_privilege(name,text,text) has_parameter_privilege_name_name
has_parameter_privilege(oid,text,text) has_parameter_privilege_id_name
has_parameter_privilege(text,text) has_parameter_privilege_name
has_schema_privilege(name,oid,text) has_schema_privilege_name_id
has_schema_privilege(name,text,text) has_schema_privilege_name_name
has_schema_privilege(oid,oid,text) has_schema_privilege_id_id has_schema_privilege(oid,text) has_schema_privilege_id
has_schema_privilege(oid,text,text) has_schema_privilege_id_name
has_schema_privilege(text,text) has_schema_privilege_name
has_sequence_privilege(name,oid,text) has_sequence_privilege_name_id
has_sequence_privilege(name,text,text) has_sequence_privilege_name_name
has_sequence_privilege(oid,oid,text) has_sequence_privilege_id_id
has_sequence_privilege(oid,text) has_sequence_privilege_id
has_sequence_privilege(oid,text,text) has_sequence_privilege_id_name
has_sequence_privilege(text,text) has_sequence_privilege_name
has_server_privilege(name,oid,text) has_server_privilege_name_id
has_server_privilege(name,text,text) has_server_privilege_name_name
has_server_privilege(oid,oid,text) has_server_privilege_id_id has_server_privilege(oid,text) has_server_privilege_id
has_server_privilege(oid,text,text) has_server_privilege_id_name
has_server_privilege(text,text) has_server_privilege_name
has_table_privilege(name,oid,text) has_table_privilege_name_id
has_table_privilege(name,text,text) has_table_privilege_name_name
has_table_privilege(oid,oid,text) has_table_privilege_id_id has_table_privilege(oid,text) has_table_privilege_id
has_table_privilege(oid,text,text) has_table_privilege_id_name has_table_privilege(text,text) has_table_privilege_name
has_tablespace_privilege(name,oid,text) has_tablespace_privilege_name_id
has_tablespace_privilege(name,text,text) has_tablespace_privilege_name_name
has_tablespace_privilege(oid,oid,text) has_tablespace_privilege_id_id
has_tablespace_privilege(oid,text) has_tablespace_privilege_id
has_tablespace_privilege(oid,text,text) has_tablespace_privilege_id_name
has_tablespace_privilege(text,text) has_tablespace_privilege_name
has_type_privilege(name,oid,text) has_type_privilege_name_id
has_type_privilege(name,text,text) has_type_privilege_name_name
has_type_privilege(oid,oid,text) has_type_privilege_id_id has_type_privilege(oid,text) has_type_privilege_id
has_type_privilege(oid,text,text) has_type_privilege_id_name has_type_privilege(text,text) has_type_privilege_name
is_normalized(text,text) unicode_is_normalized isfinite(date) date_finite isfinite(interval) interval_finite
isfinite(timestamp) timestamp_finite isfinite(timestamptz) timestamp_finite json_build_array() json_build_array_noargs
json_build_object() json_build_object_noargs json_object(_text,_text) json_object_two_arg
jsonb_build_array() jsonb_build_array_noargs jsonb_build_object() jsonb_build_object_noargs
jsonb_delete(jsonb,_text) jsonb_delete_array jsonb_delete(jsonb,int4) jsonb_delete_idx
jsonb_object(_text,_text) jsonb_object_two_arg justify_days(interval) interval_justify_days
justify_hours(interval) interval_justify_hours justify_interval(interval) interval_justify_interval
lcm(int4,int4) int4lcm lcm(int8,int8) int8lcm lcm(numeric,numeric) numeric_lcm left(text,int4) text_left
length(bpchar) bpcharlen length(bytea) byteaoctetlen length(bytea,name) length_in_encoding length(text) textlen
like(text,text) textlike ln(float8) dlog1 ln(numeric) numeric_ln log(float8) dlog10 log(numeric,numeric) numeric_log
log10(float8) dlog10 ltrim(bytea,bytea) bytealtrim ltrim(text) ltrim1
make_timestamptz(int4,int4,int4,int4,int4,float8,text) make_timestamptz_at_timezone md5(bytea) md5_bytea
md5(text) md5_text min_scale(numeric) numeric_min_scale mod(int2,int2) int2mod mod(int4,int4) int4mod
mod(int8,int8) int8mod mod(numeric,numeric) numeric_mod normalize(text,text) unicode_normalize_func
num_nonnulls(any) pg_num_nonnulls num_nulls(any) pg_num_nulls octet_length(bpchar) bpcharoctetlen
octet_length(bytea) byteaoctetlen octet_length(text) textoctetlen overlaps(time,time,time,time) overlaps_time
overlaps(timestamp,timestamp,timestamp,timestamp) overlaps_timestamp
overlaps(timestamptz,timestamptz,timestamptz,timestamptz) overlaps_timestamp
overlaps(timetz,timetz,timetz,timetz) overlaps_timetz overlay(bytea,bytea,int4) byteaoverlay_no_len
overlay(bytea,bytea,int4,int4) byteaoverlay overlay(text,text,int4) textoverlay_no_len
overlay(text,text,int4,int4) textoverlay pg_advisory_lock(int4,int4) pg_advisory_lock_int4
pg_advisory_lock(int8) pg_advisory_lock_int8 pg_advisory_lock_shared(int4,int4) pg_advisory_lock_shared_int4
pg_advisory_lock_shared(int8) pg_advisory_lock_shared_int8 pg_advisory_unlock(int4,int4) pg_advisory_unlock_int4
pg_advisory_unlock(int8) pg_advisory_unlock_int8 pg_advisory_unlock_shared(int4,int4) pg_advisory_unlock_shared_int4
pg_advisory_unlock_shared(int8) pg_advisory_unlock_shared_int8
pg_advisory_xact_lock(int4,int4) pg_advisory_xact_lock_int4 pg_advisory_xact_lock(int8) pg_advisory_xact_lock_int8
pg_advisory_xact_lock_shared(int4,int4) pg_advisory_xact_lock_shared_int4
pg_advisory_xact_lock_shared(int8) pg_advisory_xact_lock_shared_int8 pg_char_to_encoding(name) PG_char_to_encoding
pg_database_size(name) pg_database_size_name pg_database_size(oid) pg_database_size_oid
pg_encoding_to_char(int4) PG_encoding_to_char pg_get_constraintdef(oid,bool) pg_get_constraintdef_ext
pg_get_expr(pg_node_tree,oid,bool) pg_get_expr_ext pg_get_indexdef(oid,int4,bool) pg_get_indexdef_ext
pg_get_ruledef(oid,bool) pg_get_ruledef_ext pg_get_triggerdef(oid,bool) pg_get_triggerdef_ext
pg_get_viewdef(oid,bool) pg_get_viewdef_ext pg_get_viewdef(oid,int4) pg_get_viewdef_wrap
pg_get_viewdef(text) pg_get_viewdef_name pg_get_viewdef(text,bool) pg_get_viewdef_name_ext
pg_has_role(name,name,text) pg_has_role_name_name pg_has_role(name,oid,text) pg_has_role_name_id
pg_has_role(name,text) pg_has_role_name pg_has_role(oid,name,text) pg_has_role_id_name
pg_has_role(oid,oid,text) pg_has_role_id_id pg_has_role(oid,text) pg_has_role_id
pg_show_all_settings() show_all_settings pg_size_pretty(numeric) pg_size_pretty_numeric
pg_tablespace_size(name) pg_tablespace_size_name pg_tablespace_size(oid) pg_tablespace_size_oid
pg_try_advisory_lock(int4,int4) pg_try_advisory_lock_int4 pg_try_advisory_lock(int8) pg_try_advisory_lock_int8
pg_try_advisory_lock_shared(int4,int4) pg_try_advisory_lock_shared_int4
pg_try_advisory_lock_shared(int8) pg_try_advisory_lock_shared_int8
pg_try_advisory_xact_lock(int4,int4) pg_try_advisory_xact_lock_int4
pg_try_advisory_xact_lock(int8) pg_try_advisory_xact_lock_int8
pg_try_advisory_xact_lock_shared(int4,int4) pg_try_advisory_xact_lock_shared_int4
pg_try_advisory_xact_lock_shared(int8) pg_try_advisory_xact_lock_shared_int8 pi() dpi position(bytea,bytea) byteapos
position(text,text) textpos pow(float8,float8) dpow pow(numeric,numeric) numeric_power power(float8,float8) dpow
power(numeric,numeric) numeric_power random() drandom regexp_count(text,text) regexp_count_no_start
regexp_count(text,text,int4) regexp_count_no_flags regexp_instr(text,text) regexp_instr_no_start
regexp_instr(text,text,int4) regexp_instr_no_n regexp_instr(text,text,int4,int4) regexp_instr_no_endoption
regexp_instr(text,text,int4,int4,int4) regexp_instr_no_flags
regexp_instr(text,text,int4,int4,int4,text) regexp_instr_no_subexpr regexp_like(text,text) regexp_like_no_flags
regexp_match(text,text) regexp_match_no_flags regexp_matches(text,text) regexp_matches_no_flags
regexp_replace(text,text,text) textregexreplace_noopt
regexp_replace(text,text,text,int4) textregexreplace_extended_no_n
regexp_replace(text,text,text,int4,int4) textregexreplace_extended_no_flags
regexp_replace(text,text,text,int4,int4,text) textregexreplace_extended
regexp_replace(text,text,text,text) textregexreplace regexp_split_to_array(text,text) regexp_split_to_array_no_flags
regexp_split_to_table(text,text) regexp_split_to_table_no_flags regexp_substr(text,text) regexp_substr_no_start
regexp_substr(text,text,int4) regexp_substr_no_n regexp_substr(text,text,int4,int4) regexp_substr_no_flags
regexp_substr(text,text,int4,int4,text) regexp_substr_no_subexpr replace(text,text,text) replace_text
reverse(text) text_reverse right(text,int4) text_right round(float8) dround round(numeric,int4) numeric_round
row_security_active(text) row_security_active_name row_to_json(record,bool) row_to_json_pretty
rtrim(bytea,bytea) byteartrim rtrim(text) rtrim1 scale(numeric) numeric_scale set_bit(bytea,int8,int4) byteaSetBit
set_byte(bytea,int4,int4) byteaSetByte set_config(text,text,bool) set_config_by_name sha224(bytea) sha224_bytea
sha256(bytea) sha256_bytea sha384(bytea) sha384_bytea sha512(bytea) sha512_bytea sign(float8) dsign
sign(numeric) numeric_sign similar_to_escape(text) similar_to_escape_1
similar_to_escape(text,text) similar_to_escape_2 sin(float8) dsin sind(float8) dsind sinh(float8) dsinh
sqrt(float8) dsqrt sqrt(numeric) numeric_sqrt starts_with(text,text) text_starts_with
string_to_array(text,text) text_to_array string_to_array(text,text,text) text_to_array_null
string_to_table(text,text) text_to_table string_to_table(text,text,text) text_to_table_null strpos(text,text) textpos
substr(bytea,int4) bytea_substr_no_len substr(bytea,int4,int4) bytea_substr substr(text,int4) text_substr_no_len
substr(text,int4,int4) text_substr substring(bytea,int4) bytea_substr_no_len substring(bytea,int4,int4) bytea_substr
substring(text,int4) text_substr_no_len substring(text,int4,int4) text_substr substring(text,text) textregexsubstr
tan(float8) dtan tand(float8) dtand tanh(float8) dtanh timezone(interval,timestamp) timestamp_izone
timezone(interval,timestamptz) timestamptz_izone timezone(interval,timetz) timetz_izone
timezone(text,timestamp) timestamp_zone timezone(text,timestamptz) timestamptz_zone timezone(text,timetz) timetz_zone
to_char(float4,text) float4_to_char to_char(float8,text) float8_to_char to_char(int4,text) int4_to_char
to_char(int8,text) int8_to_char to_char(interval,text) interval_to_char to_char(numeric,text) numeric_to_char
to_char(timestamp,text) timestamp_to_char to_char(timestamptz,text) timestamptz_to_char to_hex(int4) to_hex32
to_hex(int8) to_hex64 to_number(text,text) numeric_to_number to_timestamp(float8) float8_timestamptz
transaction_timestamp() now trim_scale(numeric) numeric_trim_scale trunc(float8) dtrunc
trunc(numeric,int4) numeric_trunc unnest(anyarray) array_unnest version() pgsql_version
width_bucket(anycompatible,anycompatiblearray) width_bucket_array
width_bucket(float8,float8,float8,int4) width_bucket_float8
width_bucket(numeric,numeric,numeric,int4) width_bucket_numeric
txid_current() pg_current_xact_id txid_current_if_assigned() pg_current_xact_id_if_assigned
`;

export const SQL_BODIES = String.raw`
age(timestamp) RETURN age((CURRENT_DATE)::timestamp without time zone, $1)
age(timestamptz) RETURN age((CURRENT_DATE)::timestamp with time zone, $1)
bit_length(bytea) RETURN (octet_length($1) * 8)
bit_length(text) RETURN (octet_length($1) * 8)
date_part(text,date) RETURN date_part($1, ($2)::timestamp without time zone)
log(numeric) RETURN log((10)::numeric, $1)
log10(numeric) RETURN log((10)::numeric, $1)
lpad(text,int4) RETURN lpad($1, $2, ' '::text)
overlaps(time,interval,time,interval) RETURN (($1, ($1 + $2)) OVERLAPS ($3, ($3 + $4)))
overlaps(time,interval,time,time) RETURN (($1, ($1 + $2)) OVERLAPS ($3, $4))
overlaps(time,time,time,interval) RETURN (($1, $2) OVERLAPS ($3, ($3 + $4)))
overlaps(timestamp,interval,timestamp,interval) RETURN (($1, ($1 + $2)) OVERLAPS ($3, ($3 + $4)))
overlaps(timestamp,interval,timestamp,timestamp) RETURN (($1, ($1 + $2)) OVERLAPS ($3, $4))
overlaps(timestamp,timestamp,timestamp,interval) RETURN (($1, $2) OVERLAPS ($3, ($3 + $4)))
overlaps(timestamptz,interval,timestamptz,interval) RETURN (($1, ($1 + $2)) OVERLAPS ($3, ($3 + $4)))
overlaps(timestamptz,interval,timestamptz,timestamptz) RETURN (($1, ($1 + $2)) OVERLAPS ($3, $4))
overlaps(timestamptz,timestamptz,timestamptz,interval) RETURN (($1, $2) OVERLAPS ($3, ($3 + $4)))
pg_relation_size(regclass) RETURN pg_relation_size($1, 'main'::text)
pg_sleep_for(interval) RETURN pg_sleep(((EXTRACT(epoch FROM (clock_timestamp() + $1)) - EXTRACT(epoch FROM clock_timestamp())))::double precision)
pg_sleep_until(timestamptz) RETURN pg_sleep(((EXTRACT(epoch FROM $1) - EXTRACT(epoch FROM clock_timestamp())))::double precision)
round(numeric) RETURN round($1, 0)
rpad(text,int4) RETURN rpad($1, $2, ' '::text)
substring(text,text,text) RETURN "substring"($1, similar_to_escape($2, $3))
trunc(numeric) RETURN trunc($1, 0)
`;

export const ATTRIBUTES = `
IMMUTABLE PARALLEL SAFE:
  overlaps(timestamptz,timestamptz,timestamptz,timestamptz)
IMMUTABLE PARALLEL SAFE STRICT:
  acldefault(char,oid) age(timestamptz,timestamptz) makeaclitem(oid,oid,text,bool)
IMMUTABLE PARALLEL SAFE STRICT LEAKPROOF:
  md5(bytea) md5(text) sha224(bytea) sha256(bytea) sha384(bytea) sha512(bytea)
IMMUTABLE PARALLEL SAFE STRICT LEAKPROOF SUPPORT text_starts_with_support:
  starts_with(text,text)
IMMUTABLE PARALLEL SAFE STRICT ROWS 1:
  regexp_matches(text,text)
IMMUTABLE PARALLEL SAFE STRICT ROWS 10:
  regexp_matches(text,text,text)
IMMUTABLE PARALLEL SAFE STRICT ROWS 100:
  json_array_elements(json) json_array_elements_text(json) json_each(json) json_each_text(json) json_object_keys(json)
  jsonb_array_elements(jsonb) jsonb_array_elements_text(jsonb) jsonb_each(jsonb) jsonb_each_text(jsonb)
  jsonb_object_keys(jsonb)
IMMUTABLE PARALLEL SAFE STRICT ROWS 100 SUPPORT array_unnest_support:
  unnest(anyarray)
IMMUTABLE PARALLEL SAFE STRICT SUPPORT generate_series_int4_support:
  generate_series(int4,int4) generate_series(int4,int4,int4)
IMMUTABLE PARALLEL SAFE STRICT SUPPORT generate_series_int8_support:
  generate_series(int8,int8) generate_series(int8,int8,int8)
IMMUTABLE PARALLEL SAFE STRICT SUPPORT textlike_support:
  like(text,text)
PARALLEL RESTRICTED:
  pg_notify(text,text)
PARALLEL RESTRICTED STRICT:
  pg_advisory_lock(int4,int4) pg_advisory_lock(int8) pg_advisory_lock_shared(int4,int4) pg_advisory_lock_shared(int8)
  pg_advisory_unlock(int4,int4) pg_advisory_unlock(int8) pg_advisory_unlock_all() pg_advisory_unlock_shared(int4,int4)
  pg_advisory_unlock_shared(int8) pg_advisory_xact_lock(int4,int4) pg_advisory_xact_lock(int8)
  pg_advisory_xact_lock_shared(int4,int4) pg_advisory_xact_lock_shared(int8) pg_notification_queue_usage()
  pg_try_advisory_lock(int4,int4) pg_try_advisory_lock(int8) pg_try_advisory_lock_shared(int4,int4)
  pg_try_advisory_lock_shared(int8) pg_try_advisory_xact_lock(int4,int4) pg_try_advisory_xact_lock(int8)
  pg_try_advisory_xact_lock_shared(int4,int4) pg_try_advisory_xact_lock_shared(int8) random() setseed(float8)
PARALLEL SAFE STRICT:
  pg_database_size(name) pg_database_size(oid) pg_indexes_size(regclass) pg_is_in_recovery() pg_lock_status()
  pg_relation_size(regclass,text) pg_table_size(regclass) pg_tablespace_size(name) pg_tablespace_size(oid)
  pg_total_relation_size(regclass)
PARALLEL SAFE STRICT COST 1:
  pg_relation_size(regclass)
PARALLEL SAFE STRICT LEAKPROOF:
  gen_random_uuid()
PARALLEL SAFE STRICT ROWS 10:
  pg_partition_ancestors(regclass)
STABLE PARALLEL RESTRICTED:
  inet_server_port()
STABLE PARALLEL RESTRICTED ROWS 100:
  pg_stat_get_activity(int4)
STABLE PARALLEL RESTRICTED STRICT ROWS 100:
  pg_stat_get_progress_info(text) pg_stat_get_table_upkeep() pg_stat_get_database_sizes() pg_stat_get_conflicts()
STABLE PARALLEL RESTRICTED STRICT:
  pg_backend_pid() pg_cursor() pg_get_viewdef(oid) pg_get_viewdef(oid,bool) pg_get_viewdef(oid,int4)
  pg_get_viewdef(text) pg_get_viewdef(text,bool) pg_my_temp_schema() pg_prepared_statement()
STABLE PARALLEL RESTRICTED STRICT ROWS 10:
  pg_listening_channels()
STABLE PARALLEL SAFE ROWS 100:
  json_to_recordset(json) jsonb_populate_recordset(anyelement,jsonb) jsonb_to_recordset(jsonb)
STABLE PARALLEL SAFE STRICT:
  aclitemin(cstring) aclitemout(aclitem) anyarray_out(anyarray) anyarray_recv(internal) anyarray_send(anyarray)
  array_in(cstring,oid,int4) array_recv(internal,oid,int4) array_to_string(anyarray,text)
  bpcharrecv(internal,oid,int4) bpcharsend(bpchar) date_in(cstring) date_out(date) enum_out(anyenum)
  enum_send(anyenum) interval_in(cstring,oid,int4) interval_out(interval) json_to_record(json) jsonb_to_record(jsonb)
  namerecv(internal) namesend(name) pg_dependencies_recv(internal) pg_dependencies_send(pg_dependencies)
  pg_mcv_list_recv(internal) pg_mcv_list_send(pg_mcv_list) pg_ndistinct_recv(internal) pg_ndistinct_send(pg_ndistinct)
  pg_node_tree_recv(internal) pg_node_tree_send(pg_node_tree) pg_show_all_settings() pg_timezone_abbrevs()
  pg_timezone_names() regclassin(cstring) regclassout(regclass) regcollationin(cstring) regcollationout(regcollation)
  regconfigin(cstring) regconfigout(regconfig) regdictionaryin(cstring) regdictionaryout(regdictionary)
  regnamespacein(cstring) regnamespaceout(regnamespace) regoperatorin(cstring) regoperatorout(regoperator)
  regoperin(cstring) regoperout(regoper) regprocedurein(cstring) regprocedureout(regprocedure) regprocin(cstring)
  regprocout(regproc) regrolein(cstring) regroleout(regrole) regtypein(cstring) regtypeout(regtype) textrecv(internal)
  textsend(text) time_in(cstring,oid,int4) timestamp_in(cstring,oid,int4) timestamp_out(timestamp)
  timestamptz_in(cstring,oid,int4) timestamptz_out(timestamptz) timetz_in(cstring,oid,int4)
  varcharrecv(internal,oid,int4) varcharsend(varchar)
STABLE PARALLEL SAFE STRICT COST 10:
  has_any_column_privilege(name,oid,text) has_any_column_privilege(name,text,text)
  has_any_column_privilege(oid,oid,text) has_any_column_privilege(oid,text) has_any_column_privilege(oid,text,text)
  has_any_column_privilege(text,text) pg_collation_is_visible(oid) pg_conversion_is_visible(oid)
  pg_function_is_visible(oid) pg_get_replica_identity_index(regclass) pg_opclass_is_visible(oid)
  pg_operator_is_visible(oid) pg_opfamily_is_visible(oid) pg_column_is_updatable(regclass,int2,bool)
  pg_relation_is_updatable(regclass,bool)
  pg_statistics_obj_is_visible(oid) pg_table_is_visible(oid) pg_ts_config_is_visible(oid) pg_ts_dict_is_visible(oid)
  pg_ts_parser_is_visible(oid) pg_ts_template_is_visible(oid) pg_type_is_visible(oid)
STABLE PARALLEL SAFE STRICT COST 10 ROWS 100:
  pg_available_extension_versions() pg_available_extensions()
STABLE PARALLEL SAFE STRICT COST 10 ROWS 500:
  pg_get_keywords()
STABLE PARALLEL SAFE STRICT ROWS 10:
  aclexplode(_aclitem)
STABLE PARALLEL SAFE STRICT ROWS 3:
  pg_options_to_table(_text)
STABLE STRICT:
  current_schema() current_schemas(bool) pg_current_xact_id() pg_current_xact_id_if_assigned() txid_current()
  txid_current_if_assigned()
STRICT:
  lastval() pg_sequence_last_value(regclass)
`;
