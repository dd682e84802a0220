/** A node's part in logical replication: the slots that its sessions hold, and the subscriptions that it runs. */
import { run } from '../../base/steps.ts';
import type { ServerRows, SessionReplication } from '../session/node/features.ts';
import type { SharedState } from '../session/node/shared-state.ts';
import type { SessionContext } from '../session/state/session-context.ts';
import { runSubscription } from './apply/subscription-worker.ts';
import { REPLICATION_QUESTIONS } from './questions.ts';
import { ActiveSlots } from './slots/active-slots.ts';
import { isReplicationCommand } from './slots/command-parser.ts';
import { runReplicationCommand } from './slots/replication-commands.ts';
import { SessionSlots } from './slots/session-slots.ts';
import { slotHooks } from './slots/slot-functions.ts';
import { senderRows, slotRows, slotStatisticsRows } from './slots/slot-views.ts';
import { SubscriptionScheduler } from './subscriptions/subscription-scheduler.ts';
import { subscriptionStateRows } from './subscriptions/subscription-views.ts';
import { withTwoWayCheck } from './subscriptions/two-way-check.ts';
import { controlCheckpointRows, controlSystemRows } from './slots/control-data.ts';

export class ReplicationService {
  readonly subscriptions: SubscriptionScheduler;
  readonly activeSlots: ActiveSlots;
  readonly serverSets: Readonly<Record<string, ServerRows>> = {
    pg_control_checkpoint: controlCheckpointRows,
    pg_control_system: controlSystemRows,
    pg_get_replication_slots: (ctx) => slotRows(ctx, this.activeSlots),
    pg_stat_get_replication_slots: slotStatisticsRows,
    pg_stat_get_subscriptions: (ctx) => run(subscriptionStateRows(ctx, this.subscriptions)),
    pg_stat_get_wal_senders: (ctx) => senderRows(ctx, this.activeSlots),
  };

  /** `shared` is the state of the first database. */
  constructor(shared: SharedState) {
    const worker = withTwoWayCheck(shared, (work) => runSubscription(shared, work));
    this.subscriptions = new SubscriptionScheduler(shared, worker);
    this.activeSlots = new ActiveSlots(shared.env.scheduler);
    shared.kv.peers.onQuestion(REPLICATION_QUESTIONS.slots, () => this.activeSlots.report());
  }

  open(ctx: SessionContext): SessionReplication {
    const slots = new SessionSlots(ctx, this.activeSlots);
    return {
      hooks: () => slotHooks(ctx, slots),
      runCommand: (text, sink) => {
        slots.exported = undefined;
        return isReplicationCommand(text)
          ? runReplicationCommand(ctx, slots, text, sink)
          : undefined;
      },
      exported: () => slots.exported,
      close: () => slots.close(),
    };
  }
}
