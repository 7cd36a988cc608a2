/** The types of subscriptions. Logs and RaftSnapshots contain these names. */
export const DELIVERY_KINDS = ["webhook", "pull-wake"] as const;
