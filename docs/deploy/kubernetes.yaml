# Three nodes, and a Service that follows the master. docs/operate/containers.md explains this file.
#
# It needs the image of the Dockerfile, and a Secret `arakoon` with the key `password`. It works in any namespace,
# and assumes IPv4 and the cluster domain cluster.local.
apiVersion: v1
kind: ConfigMap
metadata:
  name: arakoon
data:
  cluster.toml: |
    [cluster]
    id = "arakoon"
    # Pods share their machines, and can stall for longer than the default lease.
    lease = "2s"

    [auth]
    password_env = "ARAKOON_PASSWORD"

    [[node]]
    name = "arakoon-0"
    client = "0.0.0.0:4000"
    advertise = "arakoon-0.arakoon-nodes.${POD_NAMESPACE}.svc.cluster.local:4000"
    peer = "arakoon-0.arakoon-nodes.${POD_NAMESPACE}.svc.cluster.local:4500"
    peer_listen = "0.0.0.0:4500"
    http = "0.0.0.0:8000"
    proxy = "0.0.0.0:6379"
    dir = "/var/lib/arakoon/arakoon-0"

    [[node]]
    name = "arakoon-1"
    client = "0.0.0.0:4000"
    advertise = "arakoon-1.arakoon-nodes.${POD_NAMESPACE}.svc.cluster.local:4000"
    peer = "arakoon-1.arakoon-nodes.${POD_NAMESPACE}.svc.cluster.local:4500"
    peer_listen = "0.0.0.0:4500"
    http = "0.0.0.0:8000"
    proxy = "0.0.0.0:6379"
    dir = "/var/lib/arakoon/arakoon-1"

    [[node]]
    name = "arakoon-2"
    client = "0.0.0.0:4000"
    advertise = "arakoon-2.arakoon-nodes.${POD_NAMESPACE}.svc.cluster.local:4000"
    peer = "arakoon-2.arakoon-nodes.${POD_NAMESPACE}.svc.cluster.local:4500"
    peer_listen = "0.0.0.0:4500"
    http = "0.0.0.0:8000"
    proxy = "0.0.0.0:6379"
    dir = "/var/lib/arakoon/arakoon-2"
---
# Gives each pod its host name. A node becomes ready only after it has reached the others, so the names must
# resolve before that.
apiVersion: v1
kind: Service
metadata:
  name: arakoon-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: arakoon
  ports:
    - { name: client, port: 4000 }
    - { name: peer, port: 4500 }
    - { name: http, port: 8000 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: arakoon
spec:
  # This number does not change the members. Only `arakoon member` does.
  replicas: 3
  serviceName: arakoon-nodes
  # No node becomes ready alone, so the pods must not wait for each other.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: arakoon
  template:
    metadata:
      labels:
        app.kubernetes.io/name: arakoon
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 120
      affinity:
        # Each node needs a machine of its own. Remove this to try the cluster on fewer than three.
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: arakoon
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: arakoon
          # Replace this by the name under which you have pushed the image.
          image: localhost/arakoon:0.4.0
          args: [serve, --config, /etc/arakoon/cluster.toml]
          env:
            - name: ARAKOON_NODE
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: ARAKOON_PASSWORD
              valueFrom: { secretKeyRef: { name: arakoon, key: password } }
          ports:
            - { name: client, containerPort: 4000 }
            - { name: peer, containerPort: 4500 }
            - { name: proxy, containerPort: 6379 }
            - { name: http, containerPort: 8000 }
          # /livez also succeeds while the node loads its data or lacks a quorum, so no startup probe is needed.
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            # Pods with full disks stay in the Service, so that clients can still read and delete.
            httpGet: { path: "/readyz?exclude=disk", port: http }
            # DNS may return a pod's previous address for 30 s. Updates and drains wait until all nodes and
            # proxies can know the new one.
            initialDelaySeconds: 30
            periodSeconds: 2
            timeoutSeconds: 2
          # A node sizes its caches for the memory limit. There is no CPU limit, because a throttled master
          # loses its lease.
          resources:
            requests: { cpu: "1", memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: config, mountPath: /etc/arakoon, readOnly: true }
            - { name: data, mountPath: /var/lib/arakoon }
      volumes:
        - name: config
          configMap: { name: arakoon }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: arakoon
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: arakoon
---
# The password does not protect the peer port, so only the nodes may reach it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: arakoon
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: arakoon
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 4000 }, { port: 6379 }, { port: 8000 }]
    - ports: [{ port: 4500 }]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: arakoon
---
# The one address for applications. Every ready node runs a proxy that leads to the master.
apiVersion: v1
kind: Service
metadata:
  name: arakoon
spec:
  selector:
    app.kubernetes.io/name: arakoon
  ports:
    - { name: proxy, port: 6379, targetPort: proxy }
