# The number of nodes with data. `helm upgrade` adds or removes members to match it. Use 3 or 5.
replicaCount: 3

image:
  # Build the image from the project's Dockerfile, and push it to a registry of your own.
  repository: localhost/arakoon
  # The default is the chart's appVersion.
  tag: ""
  # A digest such as sha256:... replaces the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The names cannot change after the installation.
nameOverride: ""
fullnameOverride: ""
clusterDomain: cluster.local

# The first password of the user `default`. Without `password` and `existingSecret`, the chart generates one.
auth:
  password: ""
  existingSecret: ""
  existingSecretKey: password
  # Set this to the present password to confirm that you have given the cluster a new one. The README has the steps.
  previousPassword: ""

# The volume of each node. Kubernetes refuses a later change of these values.
persistence:
  size: 20Gi
  # The default is the cluster's default class.
  storageClass: ""

# A node sizes its caches for the memory limit. Set no CPU limit, because a throttled master loses its lease.
resources:
  requests: { cpu: "1", memory: 2Gi }
  limits: { memory: 2Gi }

# The storage engine, sled or sled-rows. After a change, each node rebuilds its store when it restarts.
engine: sled

# The keys of the config's [cluster] table, except `id`.
settings:
  # Pods share their machines, and can stall for longer than the default lease. This and `proxy.timeout` add up
  # to the longest wait for an error, which must stay below the timeout of your library.
  lease: 800ms

# The data centers, as values of the machines' label `zoneLabel`. The nodes are divided evenly among them, and every
# write is on disk in each. They cannot change after the installation.
zones: []
zoneLabel: topology.kubernetes.io/zone

# A member that votes without the data.
witness:
  enabled: false
  # It is required with `zones`, and must be none of them.
  zone: ""
  # The volume holds the recent log.
  size: 10Gi
  resources:
    requests: { cpu: 250m, memory: 512Mi }
    limits: { memory: 512Mi }

# With `required`, each node needs a machine of its own. Use `preferred` to try the chart on fewer machines.
podAntiAffinity: required
# These apply to the nodes and the witness, which by default are spread over `zoneLabel` as far as possible.
topologySpreadConstraints: []
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
# Further arguments of `arakoon serve`, and further variables, volumes and mounts in the form of Kubernetes. The
# restore has these mounts too.
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Stops the cluster, and keeps idle pods with its volumes, in which you can run `arakoon recover`.
maintenance: false

# DNS may return a pod's previous address for 30 s. Updates and drains wait until all pods can know the new one.
readinessDelaySeconds: 30

# The proxies, to which the Service leads.
proxy:
  replicaCount: 2
  # Keeps the proxies on this tag, so that a new image for the nodes closes no connection. The default is `image`.
  imageTag: ""
  # How long a request waits for a master. Keep it below the minute that a stopping proxy gets.
  timeout: 3s
  # The limit for the buffers of all clients. The process can briefly take three times as much.
  bufferMemory: 256MiB
  # How long a stopping proxy still accepts connections, while the machines remove it from the Service.
  stopDelaySeconds: 5
  extraArgs: []
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  resources:
    requests: { cpu: 250m, memory: 256Mi }
    limits: { memory: 1Gi }
  # These also apply to all other pods but the nodes.
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []

service:
  type: ClusterIP
  port: 6379
  annotations: {}

tls:
  # Turns on TLS for clients, in the mode `clients` of the config's [tls] table. `accept` secures a running cluster.
  enabled: false
  clients: require
  # The mode between the nodes, by default `require`. A release that runs without TLS takes the steps `accept` and `dial`
  # first. `off` is only for a private network. It is the default if extraEnv has ARAKOON_PRIVATE_NETWORK=yes and
  # `enabled` is false.
  peers: ""
  # Two Secrets, each with tls.crt, tls.key and ca.crt. The defaults are FULLNAME-tls, and FULLNAME-peer-tls, which
  # Helm creates if it does not exist.
  secretName: ""
  peerSecretName: ""
  # Lets cert-manager create and renew both Secrets.
  certManager:
    enabled: false
    # The issuer of the certificate for clients, such as {kind: ClusterIssuer, name: internal}. The default is an
    # authority of the release. The nodes always have a separate authority for each other.
    issuerRef: {}
    # Further names by which clients reach the Service.
    extraDnsNames: []

# How the backup, the restore and the tools reach the object store.
objectStore:
  # A Secret with variables such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. For a role, annotate the service account.
  existingSecret: ""
  # Further variables, such as AWS_REGION or AWS_ENDPOINT_URL.
  env: {}

backup:
  # An s3://BUCKET/PREFIX turns the continuous backup on.
  to: ""
  # A shorter time than the backup has had so far also needs --yes in extraArgs, for one upgrade.
  keep: 7d
  # A public key, age1..., to which the backup is encrypted. Separate several by commas. Other keys need a new prefix.
  encryptTo: ""
  # The pod is ready only while it saves.
  probe: true
  extraArgs: []
  # These also apply to the tools, for example for the authority of a private object store.
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 1Gi }

# The Secret with the private key of an encrypted backup. Only the restore and the tools mount it.
privateKey:
  existingSecret: ""
  existingSecretKey: key.txt

# Starts a new release from a backup. Only `helm install` begins that restore, and only if all nodes are empty.
restore:
  from: ""
  # A time such as 2031-05-17T14:02Z, or a log index. The default is the end of the backup.
  until: ""
  # Leaves out the backup's users, so that the release's password works. Otherwise `auth` must give the old password.
  resetUsers: true

# An idle pod with the cluster's login and access to the backup, for `kubectl exec`.
tools:
  enabled: false
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 2Gi }

# The Job that runs before each upgrade and rollback. The chart's other small pods have its resources too.
hook:
  # Lets an update begin although it will stop the cluster. The number of a revision, which the refusal names, allows
  # only that one. `true` allows the upgrade that first sets it, or with `helm template` each rendering that has it.
  allowOutage: false
  resources:
    requests: { cpu: 50m, memory: 64Mi }
    limits: { memory: 256Mi }

# These need the Prometheus operator.
metrics:
  # A ServiceMonitor for the nodes, and PodMonitors for the proxies and the backup.
  serviceMonitor:
    enabled: false
    interval: 15s
    # A Secret with the `username` and `password` of a user that may run INFO. By default the chart creates one.
    existingSecret: ""
  # The project's alerts, limited to this release.
  prometheusRule:
    enabled: false
  # The labels by which your Prometheus selects these objects.
  labels: {}

networkPolicy:
  enabled: true
  # Who may connect as a client, and who may read metrics, as lists of NetworkPolicy peers. An empty list admits all.
  clients: []
  monitoring: []

serviceAccount:
  create: true
  name: ""
  annotations: {}

# These apply to all objects, or to all pods.
commonLabels: {}
priorityClassName: ""
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }

# Uses the selectors and ports of kubernetes.yaml, which allow only one cluster in a namespace.
manifestCompatible: false
