export {
  type KubernetesApp,
  renderKubernetes,
  renderKubernetesNode,
} from '../../scripts/package/kubernetes-app.ts';
