#include "tools/csi/identity.h"

#include "engine/base/assert.h"
#include "tools/common/version.h"
#include "tools/common/words.h"

#include <csi.pb-c.h>
#include <unistd.h>

#define CAPABILITIES_MAX 16u

enum { CONTROLLER_SERVICE = 1, ONLINE_EXPANSION = 1 };

enum grpc_code identity_reply_capabilities(struct grpc_call *call, const int32_t *types,
					   size_t count)
{
	Csi__CapabilityType type[CAPABILITIES_MAX];
	Csi__Capability capability[CAPABILITIES_MAX], *list[CAPABILITIES_MAX];
	Csi__Capabilities response = CSI__CAPABILITIES__INIT;

	vs_assert(count <= CAPABILITIES_MAX);
	for (size_t i = 0; i < count; i++) {
		csi__capability_type__init(&type[i]);
		csi__capability__init(&capability[i]);
		type[i].type = types[i];
		capability[i].service = &type[i];
		list[i] = &capability[i];
	}
	response.capabilities = list;
	response.n_capabilities = count;
	return grpc_reply(call, &response.base);
}

static enum grpc_code get_plugin_info(struct grpc_call *call, const void *request)
{
	const struct identity *identity = call->arg;
	Csi__PluginInfo response = CSI__PLUGIN_INFO__INIT;

	(void)request;
	response.name = identity->name;
	response.vendor_version = VS_VERSION;
	return grpc_reply(call, &response.base);
}

static enum grpc_code get_plugin_capabilities(struct grpc_call *call, const void *request)
{
	Csi__CapabilityType controller = CSI__CAPABILITY_TYPE__INIT, online = controller;
	Csi__Capability service = CSI__CAPABILITY__INIT, expansion = service;
	Csi__Capabilities response = CSI__CAPABILITIES__INIT;

	(void)request;
	controller.type = CONTROLLER_SERVICE;
	service.service = &controller;
	online.type = ONLINE_EXPANSION;
	expansion.volume_expansion = &online;
	response.capabilities = (Csi__Capability *[]){&service, &expansion};
	response.n_capabilities = 2;
	return grpc_reply(call, &response.base);
}

/* It does not ask the cluster, because a restart of the driver would not bring that back. */
static enum grpc_code probe(struct grpc_call *call, const void *request)
{
	Csi__BoolValue ready = CSI__BOOL_VALUE__INIT;
	Csi__ProbeResponse response = CSI__PROBE_RESPONSE__INIT;

	(void)request;
	ready.value = true;
	response.ready = &ready;
	return grpc_reply(call, &response.base);
}

const struct grpc_method identity_methods[] = {
	{"/csi.v1.Identity/GetPluginInfo", GRPC_INSTANT, &csi__empty__descriptor, get_plugin_info},
	{"/csi.v1.Identity/GetPluginCapabilities", GRPC_INSTANT, &csi__empty__descriptor,
	 get_plugin_capabilities},
	{IDENTITY_PROBE, GRPC_INSTANT, &csi__empty__descriptor, probe},
	{0},
};

static enum grpc_code get_registration_info(struct grpc_call *call, const void *request)
{
	const struct identity *identity = call->arg;
	Csi__RegistrationInfo response = CSI__REGISTRATION_INFO__INIT;

	(void)request;
	response.type = "CSIPlugin";
	response.name = identity->name;
	response.endpoint = identity->socket;
	response.supported_versions = (char *[]){"1.0.0"};
	response.n_supported_versions = 1;
	return grpc_reply(call, &response.base);
}

/* The exit makes the failure visible in the pod's status, and its restart tries again. */
static enum grpc_code notify_registration_status(struct grpc_call *call, const void *request)
{
	const Csi__RegistrationStatus *status = request;

	(void)call;
	if (status->plugin_registered)
		return GRPC_OK;
	words_line(stderr, "veristore-csi: kubelet has refused the registration: %s",
		   status->error);
	_exit(1);
}

const struct grpc_method identity_registration_methods[] = {
	{"/pluginregistration.Registration/GetInfo", GRPC_INSTANT, &csi__empty__descriptor,
	 get_registration_info},
	{"/pluginregistration.Registration/NotifyRegistrationStatus", GRPC_CHANGE,
	 &csi__registration_status__descriptor, notify_registration_status},
	{0},
};
