// SPDX-License-Identifier: Apache-2.0

package protocodec

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// maxInferredFields bounds the work of InferFields, which nested messages can make exponential.
const maxInferredFields = 1 << 18

// InferFields returns the fields of a message with the types that hold their values. The type is zero if there
// is none, as for a recursive message or a map whose keys are not strings. The arguments are those of FindMessage.
func InferFields(set []byte, name string) (fields []types.Member, _ error) {
	m, err := FindMessage(set, name)
	if err != nil {
		return nil, err
	}
	var in inference
	for i := range m.descriptor.Fields().Len() {
		d := m.descriptor.Fields().Get(i)
		fields = append(fields, types.Member{Name: string(d.Name()), Type: in.fieldType(d, 0)})
	}
	return fields, nil
}

type inference struct{ visits int }

func (in *inference) fieldType(d protoreflect.FieldDescriptor, depth int) (none types.Type) {
	container := types.List
	switch {
	case d.IsMap() && d.MapKey().Kind() != protoreflect.StringKind:
		return none
	case d.IsMap():
		container, d = types.Map, d.MapValue()
	case !d.IsList():
		return in.valueType(d, depth)
	}
	item := in.valueType(d, depth+1)
	if item.Scalar == types.Invalid {
		return none
	}
	return types.Type{Scalar: container, Elem: &item}
}

// valueType returns the type of one value of a field.
func (in *inference) valueType(d protoreflect.FieldDescriptor, depth int) (none types.Type) {
	in.visits++
	switch {
	case depth > types.MaxDepth || in.visits > maxInferredFields:
		return none
	case d.Kind() != protoreflect.MessageKind:
		return types.Of(scalars[d.Kind()].natural)
	case d.Message().FullName() == "google.protobuf.Timestamp":
		return types.Of(types.Datetime)
	case isWrapper(d) && d.Message().Fields().Len() == 1:
		return in.valueType(d.Message().Fields().Get(0), depth+1)
	}
	message := types.Of(types.Struct)
	for i := range d.Message().Fields().Len() {
		field := d.Message().Fields().Get(i)
		member := in.fieldType(field, depth+1)
		if member.Scalar == types.Invalid {
			return none
		}
		message.Members = append(message.Members, types.Member{Name: string(field.Name()), Type: member})
	}
	return message
}
