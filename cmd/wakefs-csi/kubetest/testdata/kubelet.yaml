apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
featureGates:
  KubeletInUserNamespace: true
  KubeletCrashLoopBackOffMax: true
authentication:
  x509: {clientCAFile: /var/lib/pki/ca.crt}
clusterDNS: [10.88.0.1]
clusterDomain: cluster.local
resolvConf: ""
volumePluginDir: /var/lib/kubelet/volume-plugins
# Manage none of the host's resources.
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
makeIPTablesUtilChains: false
localStorageCapacityIsolation: false
evictionHard: {memory.available: "0%"}
imageGCHighThresholdPercent: 100
# Restart killed containers and notice new Secrets sooner than by default.
crashLoopBackOff: {maxContainerRestartPeriod: 2s}
syncFrequency: 5s
