// SPDX-License-Identifier: Apache-2.0

package fault

// Codes of host/model.
const (
	ResolveUnknown Code = "resolve.unknown"
	ResolveKind    Code = "resolve.kind"

	ModelName        Code = "model.name"
	ModelEmpty       Code = "model.empty"
	ModelDuplicate   Code = "model.duplicate"
	ModelBound       Code = "model.bound"
	ModelPlacement   Code = "model.placement"
	ModelRange       Code = "model.range"
	ModelCodec       Code = "model.codec"
	ModelDirection   Code = "model.direction"
	ModelSchema      Code = "model.schema"
	ModelBranch      Code = "model.branch"
	ModelKey         Code = "model.key"
	ModelClient      Code = "model.client"
	ModelOption      Code = "model.option"
	ModelPath        Code = "model.path"
	ModelRetry       Code = "model.retry"
	ModelTimestamp   Code = "model.timestamp"
	ModelCycle       Code = "model.cycle"
	ModelExactlyOnce Code = "model.exactly_once"
	ModelDetached    Code = "model.detached"
	ModelWriter      Code = "model.writer"
	ModelUnsupported Code = "model.unsupported"

	ModelNotMaterialized Code = "model.not_materialized"
	ModelParallelism     Code = "model.parallelism"
	ModelMember          Code = "model.member"
)

// modelCodes is the part of the catalogue that belongs to host/model.
func modelCodes() []Entry {
	return []Entry{
		{ResolveUnknown, ClassUser, RetryNever, "A name refers to nothing in this domain.",
			"create the object first, or in the same transaction"},
		{ResolveKind, ClassUser, RetryNever, "A name refers to an object of another kind.", ""},
		{ModelName, ClassUser, RetryNever, "The name is reserved.", "choose another name"},
		{ModelEmpty, ClassUser, RetryNever, "A list that needs an element has none.", ""},
		{ModelDuplicate, ClassUser, RetryNever, "A name or clause appears more than once.", ""},
		{ModelBound, ClassUser, RetryNever, "An array axis is out of bounds.", "an axis is 1..2147483647"},
		{ModelPlacement, ClassUser, RetryNever, "The type is not allowed in this position.", ""},
		{ModelRange, ClassUser, RetryNever, "A count is out of range.", ""},
		{ModelCodec, ClassUser, RetryNever, "Wire schema and schema of a codec do not agree.",
			"make name, type and OPTIONAL agree on both sides"},
		{ModelDirection, ClassUser, RetryNever,
			"The codec does not support decoding or encoding, whichever is needed here.", ""},
		{ModelSchema, ClassUser, RetryNever, "The inputs of an operator have different schemas.",
			"all relays of FROM must name one schema"},
		{ModelBranch, ClassUser, RetryNever, "A relay and an operator that uses it have different branches.",
			"use one branch everywhere, or a reingestor to change it"},
		{ModelKey, ClassUser, RetryNever, "A route does not build the key of its branch exactly.",
			"set every key field with its exact type, and nothing else"},
		{ModelClient, ClassUser, RetryNever, "The client's type does not match the source or sink.", ""},
		{ModelOption, ClassUser, RetryNever, "A CONFIG entry is unknown, missing or malformed.", ""},
		{ModelPath, ClassUser, RetryNever, "A path is not allowed here.", ""},
		{ModelRetry, ClassUser, RetryNever, "The longest backoff is shorter than the first one.",
			"make MAX at least BACKOFF"},
		{ModelTimestamp, ClassUser, RetryNever,
			"An ingestor's TIMESTAMP is missing or is not a DATETIME field of its schema.", ""},
		{ModelCycle, ClassUser, RetryNever, "Relays and operators form a cycle.",
			"break the cycle; graphs with cycles are not supported"},
		{ModelExactlyOnce, ClassUser, RetryNever, "MODE EXACTLY ONCE cannot hold for an emitter.",
			"remove the cause, or use a mode that delivers at least once"},
		{ModelDetached, ClassUser, RetryNever, "A DETACHED operator lies on the path to an event-time window.",
			"make the operator ATTACHED"},
		{ModelWriter, ClassUser, RetryNever, "Two emitters write the same external target.",
			"give each emitter its own path"},
		{ModelNotMaterialized, ClassUser, RetryNever, "The relay keeps no materialized state.",
			"declare the relay WITH MATERIALIZED STATE LAST BY TIMESTAMP"},
		{ModelParallelism, ClassUser, RetryNever, "An operator or relay cannot run with this PARALLELISM.", ""},
		{ModelMember, ClassUser, RetryNever, "A placement rule names something ambiguous, or that cannot be placed.", ""},
		{ModelUnsupported, ClassUser, RetryNever,
			"The definition uses something that this version does not support.", ""},
	}
}
