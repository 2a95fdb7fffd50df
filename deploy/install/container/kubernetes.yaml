# Three nodes on three machines, for Kubernetes 1.30 or later. docs/start/install.md has the steps.
apiVersion: v1
kind: Service
metadata:
  name: yunbase
spec:
  selector: { app.kubernetes.io/name: yunbase }
  ports:
    - { name: http, port: 7600 }
    - { name: s3, port: 7602 }
---
apiVersion: v1
kind: Service
metadata:
  name: yunbase-peers
spec:
  clusterIP: None
  # Nodes must reach each other to become ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: yunbase }
  ports:
    - { name: peer, port: 7601 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: yunbase
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: yunbase }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: yunbase
spec:
  serviceName: yunbase-peers
  replicas: 3
  # No node is ready until a majority runs.
  podManagementPolicy: Parallel
  # The operator decides when and in which order nodes change their release.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: { app.kubernetes.io/name: yunbase }
  template:
    metadata:
      labels: { app.kubernetes.io/name: yunbase }
    spec:
      # A stopping node finishes its calls.
      terminationGracePeriodSeconds: 150
      automountServiceAccountToken: false
      # Service links would add variables that begin with YUNBASE_.
      enableServiceLinks: false
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: yunbase }
      securityContext:
        runAsNonRoot: true
        runAsUser: 7600
        runAsGroup: 7600
        fsGroup: 7600
        fsGroupChangePolicy: OnRootMismatch
      containers:
        - name: yunbase
          image: yunbase:local # Replace with the image in your registry.
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - { name: YUNBASE_HTTP_ADVERTISE, value: "$(POD).yunbase-peers.$(NAMESPACE).svc:7600" }
            - { name: YUNBASE_PEER_ADVERTISE, value: "$(POD).yunbase-peers.$(NAMESPACE).svc:7601" }
            # Replace with the address at which apps reach the service. This one works only inside Kubernetes.
            - { name: YUNBASE_PUBLIC_URL, value: "http://yunbase.$(NAMESPACE).svc:7600" }
            # The root of a volume belongs to root, so the node could not make it private.
            - { name: YUNBASE_DATA_DIR, value: /var/lib/yunbase/data }
            - { name: YUNBASE_MASTER_KEY_FILE, value: /etc/yunbase/master.key }
            - { name: YUNBASE_BOOTSTRAP_ENV, value: prod }
            - { name: YUNBASE_BOOTSTRAP_SECRET_ID, value: AKIDadmin }
            - { name: YUNBASE_BOOTSTRAP_SECRET_KEY_FILE, value: /etc/yunbase/secret.key }
            # For client commands inside the container.
            - { name: YUNBASE_ENV, value: prod }
            - { name: YUNBASE_SECRET_ID, value: AKIDadmin }
            - { name: YUNBASE_SECRET_KEY_FILE, value: /etc/yunbase/secret.key }
          ports:
            - { name: http, containerPort: 7600 }
            - { name: peer, containerPort: 7601 }
            - { name: s3, containerPort: 7602 }
          # A node with an empty volume opens no port while it waits for `yunbase-node create` or `join`.
          startupProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests: { cpu: "1", memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
            # The default profiles forbid the namespaces and mounts of the function sandbox.
            seccompProfile: { type: Localhost, localhostProfile: yunbase.json }
            appArmorProfile: { type: Unconfined }
          volumeMounts:
            - { name: data, mountPath: /var/lib/yunbase }
            - { name: secrets, mountPath: /etc/yunbase, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: secrets
          secret: { secretName: yunbase, defaultMode: 0440 }
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
