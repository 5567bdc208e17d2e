# Three nodes with one primary and automatic failover; see docs/operate/CONTAINERS.md.
#   kubectl create secret generic bulkhead \
#     --from-literal=password="$(openssl rand -hex 32)" --from-literal=cluster-secret="$(openssl rand -hex 32)"
#   kubectl apply -f conf/kubernetes.yaml

# For applications. Every ready node relays this port to the primary, so a failover changes no labels or endpoints.
apiVersion: v1
kind: Service
metadata:
  name: bulkhead-primary
spec:
  selector: {app.kubernetes.io/name: bulkhead}
  ports:
    - {name: redis, port: 6379, targetPort: primary}
---
# Names the pods. A node is ready only when it has caught up with its peers, so they must find it before that.
apiVersion: v1
kind: Service
metadata:
  name: bulkhead
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: bulkhead}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: peer, port: 16379, targetPort: peer}
    - {name: admin, port: 9121, targetPort: admin}
---
# The admin port has no authentication, so only the namespace of Prometheus reaches it. The kubelet's probes always do.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: bulkhead
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: bulkhead}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 6379}, {port: 6380}]
    - ports: [{port: 16379}]
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: bulkhead}
    - ports: [{port: 9121}]
      from:
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: monitoring}
---
# A primary needs two of the three nodes.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: bulkhead
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: bulkhead}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bulkhead
spec:
  serviceName: bulkhead
  replicas: 3
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: bulkhead}
  template:
    metadata:
      labels: {app.kubernetes.io/name: bulkhead}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: bulkhead}
      initContainers:
        # A volume outlives its pod, but a node that has left may rejoin only empty, so its files are moved aside.
        # The member file goes last, so that an interrupted run is repeated.
        - name: rejoin
          image: bulkhead:0.5.0
          workingDir: /data
          command:
            - sh
            - -ec
            - |
              test -f bulkhead.members || exit 0
              id=$(awk '$1 == "node" { print $2 }' bulkhead.members)
              grep -q "^member $id left " bulkhead.members || exit 0
              old=$(mktemp -d left.XXXXXX)
              find . -mindepth 1 -maxdepth 1 ! -name 'left.*' ! -name lost+found ! -name bulkhead.members -exec mv -t "$old" {} +
              mv bulkhead.members "$old"
          resources:
            requests: {cpu: 100m, memory: 32Mi}
            limits: {memory: 32Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
      containers:
        - name: bulkhead
          image: bulkhead:0.5.0
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - {name: BULKHEAD_NODE_ID, value: auto}
            - {name: BULKHEAD_SHARDS, value: "2"}
            - {name: BULKHEAD_PROXIES, value: "1"}
            - {name: BULKHEAD_WRITERS, value: primary}
            - {name: BULKHEAD_REPLICATE_USERS, value: "yes"}
            - {name: BULKHEAD_PRIMARY_PORT, value: "6380"}
            - {name: BULKHEAD_PEER_BIND, value: "* -::*"}
            - {name: BULKHEAD_PEER_ANNOUNCE_ADDRESS, value: "$(POD_NAME).bulkhead:16379"}
            - name: BULKHEAD_PEERS
              value: bulkhead-0.bulkhead:16379 bulkhead-1.bulkhead:16379 bulkhead-2.bulkhead:16379
            - {name: BULKHEAD_CLUSTER_SECRET_FILE, value: /etc/bulkhead-secrets/cluster-secret}
            - {name: BULKHEAD_REQUIREPASS_FILE, value: /etc/bulkhead-secrets/password}
            - {name: BULKHEAD_ADMIN_PORT, value: "9121"}
            - {name: BULKHEAD_ADMIN_BIND, value: "* -::*"}
            - {name: BULKHEAD_LOG_FORMAT, value: json}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: primary, containerPort: 6380}
            - {name: peer, containerPort: 16379}
            - {name: admin, containerPort: 9121}
          # /livez answers while the data is loading. Do not probe /healthz: a restart would take the healthy shards down.
          startupProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 3
          resources: # maxmemory and node-memory follow the limit
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: scratch, mountPath: /var/tmp}
            - {name: secrets, mountPath: /etc/bulkhead-secrets, readOnly: true}
      volumes:
        - name: scratch
          emptyDir: {}
        - name: secrets
          secret: {secretName: bulkhead, defaultMode: 288} # 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
