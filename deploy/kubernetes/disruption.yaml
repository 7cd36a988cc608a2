# Only one node may be down at a time, so Kubernetes drains machines one by one.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ursula
  labels:
    app.kubernetes.io/name: ursula
spec:
  maxUnavailable: 1
  # Otherwise, a fix couldn't be rolled out while several pods are failing.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: ursula
