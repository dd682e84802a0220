/** Syntax trees of CREATE, ALTER and DROP SUBSCRIPTION. */
import type { RoleSpec } from './ast-roles.ts';
import type { StorageParameter } from './ast-schema.ts';

export interface CreateSubscription {
  readonly kind: 'create subscription';
  readonly name: string;
  readonly connection: string;
  readonly publications: readonly string[];
  readonly options: readonly StorageParameter[];
  readonly position: number;
}

export interface PublicationListChange {
  readonly kind: 'publications';
  readonly verb: 'SET' | 'ADD' | 'DROP';
  readonly publications: readonly string[];
  readonly options: readonly StorageParameter[];
}

export type SubscriptionChange =
  | PublicationListChange
  | { readonly kind: 'connection'; readonly connection: string }
  | { readonly kind: 'set' | 'skip' | 'refresh'; readonly options: readonly StorageParameter[] }
  | { readonly kind: 'enable' | 'disable' | 'refresh sequences' }
  | { readonly kind: 'owner'; readonly owner: RoleSpec }
  | { readonly kind: 'rename'; readonly to: string };

export interface AlterSubscription {
  readonly kind: 'alter subscription';
  readonly name: string;
  readonly change: SubscriptionChange;
  readonly position: number;
}

export interface DropSubscription {
  readonly kind: 'drop subscription';
  readonly name: string;
  readonly ifExists: boolean;
  readonly position: number;
}

export type SubscriptionStatement = CreateSubscription | AlterSubscription | DropSubscription;
