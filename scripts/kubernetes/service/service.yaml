# A pod with an empty volume never creates a service. It waits for an invitation, in the secret weir-invitations under its
# name, or for the one-time command: kubectl exec weir-0 -- /weir serve --host weir-0.weir --init
apiVersion: v1
kind: Service
metadata: {name: weir, labels: {app: weir}}
spec:
  clusterIP: None # gives every pod a name, at which all its ports are reached
  publishNotReadyAddresses: true
  selector: {app: weir}
  ports:
    - {name: https, port: 8080}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: weir}
spec:
  maxUnavailable: 1 # two of three are the majority
  selector: {matchLabels: {app: weir}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: weir, labels: {app: weir}}
spec:
  serviceName: weir
  replicas: 3
  podManagementPolicy: Parallel
  minReadySeconds: 30 # a new pod takes the nodes of runs with it: they catch up before the next one goes
  selector: {matchLabels: {app: weir}}
  template:
    metadata: {labels: {app: weir}}
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      automountServiceAccountToken: false
      enableServiceLinks: false # they would set variables that begin with WEIR_SERVICE
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: weir}}}
      containers:
        - name: weir
          image: weir:latest
          imagePullPolicy: IfNotPresent
          args: [serve, --host=$(POD).$(DOMAIN), --join-file=/invitations/$(POD)]
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: DOMAIN, value: weir} # sites outside need one in which the pods' names lead to their port 8080
            - {name: WEIR_SERVICE, value: /var/lib/weir/service}
          ports:
            - {name: https, containerPort: 8080}
          readinessProbe: {httpGet: {path: /healthz, port: https, scheme: HTTPS}, periodSeconds: 5}
          resources: {requests: {cpu: 500m, memory: 1Gi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: invitations, mountPath: /invitations, readOnly: true}
            - {name: state, mountPath: /var/lib/weir}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: invitations, secret: {secretName: weir-invitations, optional: true}}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 50Gi}}}
