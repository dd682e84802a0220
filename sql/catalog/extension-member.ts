/** The fields that mark a table, type or routine as created by an extension. */
import type { Acl } from './roles/acl.ts';

export interface ExtensionMember {
  /** OID of the extension that the object belongs to. */
  readonly extensionOid?: number | undefined;
  /** The privileges as the script left them. A dump contains only the later changes (`pg_init_privs`). */
  readonly initialAcl?: Acl | undefined;
}
