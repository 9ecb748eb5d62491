<!-- Forwards TypeDoc's links to a command method to its group's page: if the URL's fragment is the ID of a link, the browser follows it. -->
<script setup lang="ts">
import { onMounted, onUnmounted } from "vue";

function follow() {
  const target = document.getElementById(location.hash.slice(1));
  if (target instanceof HTMLAnchorElement && target.href) location.replace(target.href);
}

onMounted(() => {
  follow();
  addEventListener("hashchange", follow);
});
onUnmounted(() => removeEventListener("hashchange", follow));
</script>

<template><span hidden /></template>
