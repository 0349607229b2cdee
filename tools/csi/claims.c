#include "tools/csi/claims.h"

#include "tools/common/words.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

static const char *parameter(const Csi__CreateVolumeRequest *r, const char *key)
{
	for (size_t i = 0; i < r->n_parameters; i++)
		if (!strcmp(r->parameters[i]->key, key))
			return r->parameters[i]->value;
	return NULL;
}

static const char *mode_name(Csi__Mode mode)
{
	if (mode == CSI__MODE__MULTI_NODE_MULTI_WRITER)
		return "ReadWriteMany";
	if (mode == CSI__MODE__MULTI_NODE_READER_ONLY || mode == CSI__MODE__SINGLE_NODE_READER_ONLY)
		return "ReadOnlyMany";
	return mode == CSI__MODE__SINGLE_NODE_SINGLE_WRITER ? "ReadWriteOncePod" : "ReadWriteOnce";
}

enum grpc_code claims_describe(const Csi__CreateVolumeRequest *r, const char *volume,
			       char out[VOLUME_CLAIM_MAX], char *why)
{
	const char *space = parameter(r, "csi.storage.k8s.io/pvc/namespace");
	const char *name = parameter(r, "csi.storage.k8s.io/pvc/name");
	const Csi__MountVolume *mount = r->volume_capabilities[0]->mount;
	json_t *modes, *options, *record;
	size_t len;
	int failed = 0;

	*out = 0;
	if (!space || !name)
		return GRPC_OK;
	modes = json_array();
	options = json_array();
	for (size_t i = 0; i < r->n_volume_capabilities; i++)
		failed |= json_array_append_new(
			modes,
			json_string(mode_name(r->volume_capabilities[i]->access_mode->mode)));
	for (size_t i = 0; i < mount->n_mount_flags; i++)
		failed |= json_array_append_new(options, json_string(mount->mount_flags[i]));
	record = json_pack("{ss ss ss so so}", "volume", volume, "namespace", space, "name", name,
			   "accessModes", modes, "mountOptions", options);
	len = failed ? 0 : json_dumpb(record, out, VOLUME_CLAIM_MAX - 1, JSON_COMPACT);
	json_decref(record);
	if (!len || len >= VOLUME_CLAIM_MAX)
		return grpc_fail(why, GRPC_INVALID_ARGUMENT,
				 "the name of the claim is invalid or too long");
	out[len] = 0;
	return GRPC_OK;
}

struct printing {
	const char *driver, *storage_class;
	json_t *volumes; /* by NAMESPACE/NAME: [created_ns, the PersistentVolume] */
};

static json_t *persistent_volume(const struct printing *p, const struct provisioned *v,
				 json_t *record)
{
	const char *volume, *space, *name;
	json_t *modes, *options;
	char size[24];

	if (json_unpack(record, "{ss ss ss so so}", "volume", &volume, "namespace", &space, "name",
			&name, "accessModes", &modes, "mountOptions", &options) ||
	    strcmp(volume, v->volume) != 0)
		return NULL;
	snprintf(size, sizeof size, "%" PRIu64, v->size_bytes);
	return json_pack("{ss ss s{ss s{ss}} s{s{ss} sO sO ss ss s{ss ss} s{ss ss}}}", "apiVersion",
			 "v1", "kind", "PersistentVolume", "metadata", "name", volume,
			 "annotations", "pv.kubernetes.io/provisioned-by", p->driver, "spec",
			 "capacity", "storage", size, "accessModes", modes, "mountOptions", options,
			 "storageClassName", p->storage_class, "persistentVolumeReclaimPolicy",
			 "Retain", "claimRef", "namespace", space, "name", name, "csi", "driver",
			 p->driver, "volumeHandle", volume);
}

static const char *text_of(const json_t *object, const char *key)
{
	return json_string_value(json_object_get(object, key));
}

static enum vs_err take(void *arg, const struct provisioned *v, const char *claim)
{
	const struct printing *p = arg;
	json_t *record = json_loads(claim, 0, NULL), *manifest = persistent_volume(p, v, record);
	const json_t *other;
	char key[VOLUME_CLAIM_MAX];

	if (manifest)
		snprintf(key, sizeof key, "%s/%s", text_of(record, "namespace"),
			 text_of(record, "name"));
	json_decref(record);
	if (!manifest) {
		words_line(stderr, "veristore-csi: volume %s records no claim, and is left out",
			   v->volume);
		return VS_OK;
	}
	other = json_object_get(p->volumes, key);
	if (other)
		words_line(
			stderr,
			"veristore-csi: the claim %s has had several volumes, and gets the newest",
			key);
	if (other && json_integer_value(json_array_get(other, 0)) > (json_int_t)v->created_ns) {
		json_decref(manifest);
		return VS_OK;
	}
	return json_object_set_new(p->volumes, key,
				   json_pack("[Io]", (json_int_t)v->created_ns, manifest))
		       ? VS_ERR_NOMEM
		       : VS_OK;
}

enum grpc_code claims_print(struct admin_remote *r, const char *driver, const char *storage_class,
			    char *why)
{
	struct printing p = {driver, storage_class, json_object()};
	enum grpc_code code = provisioner_each_claim(r, take, &p, why);

	for (void *at = json_object_iter(p.volumes); !code && at;
	     at = json_object_iter_next(p.volumes, at))
		if (json_dumpf(json_array_get(json_object_iter_value(at), 1), stdout,
			       JSON_INDENT(2)) ||
		    putchar('\n') < 0 || fflush(stdout))
			code = grpc_fail(why, GRPC_INTERNAL, "cannot write to standard output: %m");
	json_decref(p.volumes);
	return code;
}
