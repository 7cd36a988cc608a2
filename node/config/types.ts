/**
 * The configuration of a node, once everything is decided.
 *
 * @module
 */

import type { S3AddressingStyle, S3Encryption } from "../../storage/cold/mod.ts";
import type { CorsOrigin, HostPort, RaftPeer } from "./kinds.ts";

/** Presets for sizes of machines. */
export type ProfileName = "tiny" | "small" | "standard" | "large";

/** Store for older data: a bucket, files, memory, or none. */
export type ColdBackendName = "s3" | "fs" | "memory" | "none";

/** All options of a node, with their current values. */
export interface OptionValues {
  /** Address for clients. Port 0 picks a free port. */
  readonly listen: HostPort;
  /** Address for operators. Default: loopback, one port above `listen`. */
  readonly adminListen: HostPort | undefined;
  /** Host names by which operators call the admin port, in lower case. */
  readonly adminHosts: readonly string[];
  /** Whether to serve the web console. */
  readonly console: boolean;
  /** Preset for a size of machine. */
  readonly profile: ProfileName | "none";
  /** CPU cores to use. Each core after the first runs a shard in a worker thread. */
  readonly cores: number;
  /** Memory budget, in bytes. Default: that of the machine, or the limit of the container. */
  readonly maxMemoryBytes: number | undefined;
  /** Raft groups for all streams. Can't be changed once there is data. */
  readonly raftGroupCount: number;
  /** Name of the cluster. Can't be changed once there is data. */
  readonly clusterId: string;
  /** ID of this node, from 1. Can't be changed once there is data. */
  readonly nodeId: number;
  /** All nodes of the cluster, including this one. Empty for a single node. */
  readonly raftPeers: readonly RaftPeer[];
  /** Path of the cluster file. Its contents have been merged into the other options. */
  readonly raftClusterConfig: string | undefined;
  /** Form a new cluster if all nodes are empty. */
  readonly raftInitMembership: boolean;
  /** Addresses of nodes of the cluster to join. */
  readonly join: readonly HostPort[];
  /** Host at which other nodes reach a joining node. Default: the address it connects from. */
  readonly advertise: string | undefined;
  /** Replication factor. Default: all nodes. Only applies when the cluster forms. */
  readonly replicas: number | undefined;
  /** How long a node can be down before its groups move, in ms. Only applies with `replicas`. */
  readonly replaceAfterMs: number;
  /** Data center or rack of this node. */
  readonly zone: string | undefined;
  /** `reader`: the node serves clients and stores nothing. */
  readonly role: "full" | "reader";
  /**
   * Comma-separated ids of earlier clusters (formations) with data in S3. A new, empty cluster
   * may form in spite of their data.
   */
  readonly newCluster: string | undefined;
  /** Networks, addresses and hosts that webhooks can reach although they aren't public. */
  readonly webhookAllow: readonly string[];
  /** Patterns of URLs that the proxy may send requests to. If empty, the proxy is disabled. */
  readonly proxyAllow: readonly string[];
  /** The backup to recover the cluster from. */
  readonly recover: string | undefined;
  /**
   * Tells the node that its disk was restored from a snapshot. The value is a label, and each
   * label only takes effect once.
   */
  readonly restored: string | undefined;
  /** Let leaders serve reads without asking a majority each time. */
  readonly readLease: boolean;
  /** Address for other nodes. Undefined if no other node can join this one. */
  readonly clusterListen: HostPort | undefined;
  /** Secret that all nodes share. */
  readonly clusterSecret: string | undefined;
  /** The new secret during a rotation, which this node already accepts. */
  readonly clusterSecretNext: string | undefined;
  /** The old secret during a rotation, which this node still accepts. */
  readonly clusterSecretPrevious: string | undefined;
  /** Folder for the data. Unused with `raftMemory`. */
  readonly dataDir: string;
  /** Keep all data in memory only. */
  readonly raftMemory: boolean;
  /** `always`: sync writes to disk before they are acknowledged. */
  readonly fsync: "always" | "never";
  /** Store for older data. Default: `fs`, or `memory` with `raftMemory`. */
  readonly coldBackend: ColdBackendName | undefined;
  /** With `s3`, a prefix for all keys. With `fs`, a folder; default: in `dataDir`. */
  readonly coldRoot: string | undefined;
  /** S3 bucket. */
  readonly coldS3Bucket: string | undefined;
  /** S3 region. Default: from the AWS SDK. */
  readonly coldS3Region: string | undefined;
  /** URL of a store that isn't Amazon S3. */
  readonly coldS3Endpoint: string | undefined;
  /** Whether the bucket is part of the path or of the host name. Default: `path` with an endpoint. */
  readonly coldS3AddressingStyle: S3AddressingStyle | undefined;
  /** How S3 encrypts objects. Default: the bucket's own setting. */
  readonly coldS3Encryption: S3Encryption | undefined;
  /** KMS key for `coldS3Encryption`. Default: the key of the bucket or of the account. */
  readonly coldS3EncryptionKey: string | undefined;
  /** S3 access key. Default: from the AWS SDK. */
  readonly coldS3AccessKeyId: string | undefined;
  /** S3 secret key. Goes with `coldS3AccessKeyId`. */
  readonly coldS3SecretAccessKey: string | undefined;
  /** S3 session token of temporary keys. */
  readonly coldS3SessionToken: string | undefined;
  /** Another place for older data, as `s3://BUCKET/ROOT`. The node copies all objects there. */
  readonly coldMoveTo: string | undefined;
  /** Region of the `coldMoveTo` bucket. Default: `coldS3Region`. */
  readonly coldMoveRegion: string | undefined;
  /** Endpoint URL of the `coldMoveTo` bucket. Default: `coldS3Endpoint`. */
  readonly coldMoveEndpoint: string | undefined;
  /** URL style of the `coldMoveTo` bucket. Default: `coldS3AddressingStyle`. */
  readonly coldMoveAddressingStyle: "path" | "virtual" | undefined;
  /**
   * Encryption at the move target; `default` for the bucket's own setting. Default:
   * `coldS3Encryption`, except that KMS doesn't carry over to another region or store.
   */
  readonly coldMoveEncryption: "AES256" | "aws:kms" | "aws:kms:dsse" | "default" | undefined;
  /**
   * KMS key of the `coldMoveTo` bucket. Default: `coldS3EncryptionKey`, unless
   * `coldMoveEncryption` is set.
   */
  readonly coldMoveEncryptionKey: string | undefined;
  /** Access key for the `coldMoveTo` bucket. Default: `coldS3AccessKeyId`. */
  readonly coldMoveAccessKeyId: string | undefined;
  /** Secret key for the `coldMoveTo` bucket. Goes with `coldMoveAccessKeyId`. */
  readonly coldMoveSecretAccessKey: string | undefined;
  /** How often to look for data to move to the store, in ms. */
  readonly coldFlushIntervalMs: number;
  /** Default for `coldFlushMinHotBytes` and `coldFlushMaxBytes`, in bytes. */
  readonly coldFlushBytes: number;
  /** Size at which a group's data moves to the store, in bytes. */
  readonly coldFlushMinHotBytes: number | undefined;
  /** Largest object, in bytes. A single large message can exceed it. */
  readonly coldFlushMaxBytes: number | undefined;
  /** Objects to write at the same time. */
  readonly coldFlushMaxConcurrency: number;
  /** Maximum unflushed bytes per group. Above this, writes get 503. */
  readonly coldMaxHotBytesPerGroup: number;
  /** Memory to cache older data for readers, in bytes. */
  readonly coldCacheBytes: number;
  /** How long a range read can last, in ms. The store keeps deleted data that long. */
  readonly bootstrapMaxAgeMs: number;
  /** Time between backups to a store that all nodes share, in ms; 0 if none are made. */
  readonly backupIntervalMs: number;
  /**
   * How long automatic backups are kept, in ms. If undefined, existing backups keep the retention
   * that they were made with.
   */
  readonly backupRetentionMs: number | undefined;
  /** How often to rewrite everything that still contains deleted data, in ms; 0 for never. */
  readonly eraseIntervalMs: number;
  /** How long a long-poll waits, in ms. */
  readonly longPollTimeoutMs: number;
  /** When to end an SSE response, in ms. */
  readonly sseMaxAgeMs: number;
  /** Origins of web pages that can call the server. Default: all with `authFile`, else local ones. */
  readonly corsOrigin: CorsOrigin | undefined;
  /** URL at which clients reach the node. Default: derived from each request. */
  readonly publicUrl: string | undefined;
  /** File with tokens and issuers. Without it, callers need no token. */
  readonly authFile: string | undefined;
  /** Whether the client port serves public IP addresses although there is no `authFile`. */
  readonly allowPublicCallers: boolean;
  /** Certificate chain for clients and operators. Without it, the server speaks plain HTTP. */
  readonly tlsCert: string | undefined;
  /** Private key of `tlsCert`. */
  readonly tlsKey: string | undefined;
  /** Certificate chain for other nodes. Without it, nodes speak plain TCP. */
  readonly clusterTlsCert: string | undefined;
  /** Private key of `clusterTlsCert`. */
  readonly clusterTlsKey: string | undefined;
  /** Authorities that sign the nodes' certificates. */
  readonly clusterTlsCa: string | undefined;
  /**
   * Whether connections between nodes use TLS. `require`: always. `prefer`: this node connects
   * with TLS, but accepts plain TCP. `accept`: it connects with plain TCP, but accepts TLS.
   */
  readonly clusterTlsMode: "accept" | "prefer" | "require";
  /** Largest append or create request, in bytes. */
  readonly maxAppendBytes: number;
  /** Largest append batch, in bytes. */
  readonly maxBatchBytes: number;
  /** Most items in an append batch. */
  readonly maxBatchItems: number;
  /** Largest snapshot of a stream, in bytes. */
  readonly maxSnapshotBytes: number;
  /** Longest `Producer-Id`, in bytes of UTF-8. */
  readonly maxProducerIdBytes: number;
  /** Longest `Stream-Seq`, in bytes of UTF-8. */
  readonly maxStreamSeqBytes: number;
  /** Memory for request bodies, in bytes. */
  readonly maxBodyBytesInFlight: number;
  /** Most long-poll and SSE readers at a time. */
  readonly maxLiveReaders: number;
  /** New writes are rejected (load shedding) while all writes wait longer than this, in ms. */
  readonly maxAppendWaitMs: number;
  /** Maximum concurrent live reads per caller: a user, token or address. */
  readonly limitConnections: number | undefined;
  /** Request rate limit per caller. */
  readonly limitRequests: Rate | undefined;
  /** Bandwidth limit per caller. Bytes count in both directions. */
  readonly limitBytes: Rate | undefined;
  /** Size up to which a caller can fill a bucket, in bytes. */
  readonly limitBucketBytes: number | undefined;
  /** Maximum number of subscriptions per caller. */
  readonly limitSubscriptions: number | undefined;
  /** Networks of the proxies that are trusted to report a client's address. */
  readonly trustedProxies: readonly string[];
  /** Lowest level to log. */
  readonly logLevel: "debug" | "info" | "warn" | "error";
  /** `text` for people, `json` for machines. */
  readonly logFormat: "text" | "json";
  /** Log each request. */
  readonly logRequests: boolean;
  /** Path of the audit log, which records the changes that operators make. */
  readonly auditLog: string | undefined;
}

/** A rate limit: an amount per period. The whole amount can be used in one burst. */
export interface Rate {
  /** Requests or bytes. */
  readonly amount: number;
  /** The period, in ms. */
  readonly periodMs: number;
}

/** A node of the cluster, and where other nodes reach it. */
export interface ClusterPeer {
  /** The node's ID, starting at 1. */
  readonly nodeId: number;
  /** URL for clients. */
  readonly url: string;
  /** Host at which other nodes reach this one. An IPv6 address has no brackets. */
  readonly hostname: string;
  /** Port for other nodes. */
  readonly port: number;
}

/** This node as a part of its cluster. */
export interface ClusterConfig {
  /** ID of this node. */
  readonly nodeId: number;
  /** All nodes, including this one, ordered by ID. */
  readonly peers: readonly ClusterPeer[];
  /** Address for other nodes; undefined if none can join. */
  readonly listen: HostPort | undefined;
  /** Form a new cluster if all nodes are empty. */
  readonly initMembership: boolean;
  /** Secret that all nodes share. Always set if `listen` isn't on loopback. */
  readonly secret: string | undefined;
  /** A second secret that is accepted during a rotation. */
  readonly otherSecret?: string | undefined;
  /** With `--join`: addresses of the nodes to ask for this node's id and its peers. */
  readonly join?: readonly HostPort[] | undefined;
  /** The store id that the node joined with; undefined if it has none yet. */
  readonly storeId?: string | undefined;
}

/** Options of cold storage, with their defaults filled in. */
export interface ColdConfig {
  /** Store for older data. */
  readonly coldBackend: ColdBackendName;
  /** Folder or key prefix for objects. Always set with `fs`. */
  readonly coldRoot: string | undefined;
  /** Size at which a group's data moves to the store, in bytes. */
  readonly coldFlushMinHotBytes: number;
  /** Largest object, in bytes. A single large message can exceed it. */
  readonly coldFlushMaxBytes: number;
}

/** The configuration of a node: its options, and what follows from them. */
export interface Config extends Omit<OptionValues, keyof ColdConfig | "adminListen">, ColdConfig {
  /** Address for operators. A node in your own program only listens there after `listenAdmin()`. */
  readonly adminListen: HostPort;
  /** The cluster settings. A single node is a cluster of one. */
  readonly cluster: ClusterConfig;
  /** A line for the log, if the default of `cores` leaves some of the machine's cores unused. */
  readonly coresNotice?: string;
  /** Set if a profile or the default has chosen `raftGroupCount`, so that stored data overrides it. */
  readonly hasUsualGroupCount?: true;
}

/** Options that `createNode()` doesn't accept. Pass a cluster file's values directly instead. */
export type ProgramOption = "raftClusterConfig";

/**
 * Options for `createNode()`. All are optional. You can write addresses as `HOST:PORT`, peers as
 * `ID=URL[,cluster=HOST:PORT]`, and rates as `100/s`.
 */
export type ConfigInput =
  & Partial<
    Omit<
      OptionValues,
      | ProgramOption
      | "listen"
      | "adminListen"
      | "clusterListen"
      | "raftPeers"
      | "join"
      | "limitRequests"
      | "limitBytes"
    >
  >
  & {
    readonly listen?: HostPort | string;
    readonly adminListen?: HostPort | string | undefined;
    readonly clusterListen?: HostPort | string | undefined;
    readonly raftPeers?: readonly (RaftPeer | string)[];
    readonly join?: readonly (HostPort | string)[];
    readonly limitRequests?: Rate | string | undefined;
    readonly limitBytes?: Rate | string | undefined;
  };

/** Properties of the machine that defaults depend on. */
export interface Machine {
  /** CPU cores that this process can use. */
  readonly cores: number;
  /** Bytes of memory that this process can use. @default Infinity */
  readonly memoryBytes?: number;
  /** Whether several threads can listen on one port. @default true */
  readonly canSharePort?: boolean;
  /** Whether they could, if Deno ran with `--unstable-net`. */
  readonly needsUnstableNet?: boolean;
  /** The user's home directory, for paths that begin with `~`. */
  readonly home?: string | undefined;
}

/** A configuration that can't be used; the message is one line for a person. */
export class ConfigError extends Error {
  /** An error that says what was wrong and what would be right. @param message one line */
  constructor(message: string) {
    super(message);
    this.name = "ConfigError";
  }
}
